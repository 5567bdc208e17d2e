/* Families that requests use together form a group, and each group gets patterns:
 *
 *   keys that share an id        cart:{*} user:{*}:*       they stay spread over all shards
 *   keys with fixed names        jobs:*=jobs done=jobs     they move to one partition
 *   keys with different tags     bull:b:*=bull:a           all keys of one tag get the other
 *
 * The families are guesses, so each proposal is compiled and tried on the samples. It is kept only
 * if it gives most of its group's requests one tag, and gathers no family that must stay spread.
 * New patterns come last, so a key that has a tag keeps it. Only merges of tags come first. */
#include "metrics/metrics-local.h"

#include <ctype.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/request_class.h"

enum { GROUPS_MAX = 8, TAG_BYTES_MAX = 24, NO_GROUP = FAMILIES_MAX };

enum place { PLACE_FIRST, PLACE_LAST };

struct adviser {
	const struct key_families *f;
	const struct family_request *end; /* of f->request */
	struct colocate_rule accepted, proposed;
	bool is_full;                        /* the proposal lacks a pattern that did not fit */
	bool was_full;                       /* any proposal for this group did */
	struct buf tag;                      /* the proposal's fixed tag, as a pattern spells it */
	unsigned family_group[FAMILIES_MAX]; /* a group is named by one of its families */
	bool is_fixed[FAMILIES_MAX];         /* its group gets a fixed tag */
	unsigned request_group[FAMILY_REQUESTS_MAX];
	double cross_shard_weight[FAMILIES_MAX]; /* by group */
};

/* ---- tags ---- */

/* Returns the bytes that decide the key's partition. */
static struct slice tag_of(const struct colocate_rule *rule, struct slice name)
{
	const uint8_t *open = memchr(name.ptr, '{', name.len);
	const uint8_t *close =
		open ? memchr(open, '}', (size_t)(name.ptr + name.len - open)) : NULL;

	if (close && close > open + 1)
		return (struct slice){ open + 1, (size_t)(close - open - 1) };
	const struct colocate_tag tag = colocate_tag_of(rule, name.ptr, name.len);
	return (struct slice){ tag.ptr, tag.len };
}

/* Moves `word`, which begins empty, to the rule's next pattern. Returns false after the last. */
static bool next_pattern(const struct colocate_rule *rule, struct slice *word)
{
	const char *at = word->ptr ? (const char *)word->ptr + word->len : rule->text;

	at += *at == ' ';
	*word = (struct slice){ (const uint8_t *)at, strcspn(at, " ") };
	return word->len > 0;
}

static bool has_fixed_tag(struct slice pattern, struct slice tag)
{
	return pattern.len > tag.len && pattern.ptr[pattern.len - tag.len - 1] == '=' &&
	       memcmp(pattern.ptr + pattern.len - tag.len, tag.ptr, tag.len) == 0;
}

static bool is_named_by(const struct colocate_rule *rule, struct slice tag)
{
	for (struct slice pattern = { 0 }; next_pattern(rule, &pattern);) {
		if (has_fixed_tag(pattern, tag))
			return true;
	}
	return false;
}

/* A name that patterns use as their tag has it too: `celery` must stay with `unacked`. */
static bool has_tag(const struct colocate_rule *rule, struct slice name)
{
	const struct slice tag = tag_of(rule, name);

	return tag.ptr != name.ptr || tag.len != name.len || is_named_by(rule, name);
}

/* Returns true if the tag is a part of the name that includes the id. */
static bool has_id_in_tag(const struct colocate_rule *rule, const struct family_key *k)
{
	const struct slice tag = tag_of(rule, k->name);
	const uintptr_t offset = (uintptr_t)k->id.ptr - (uintptr_t)tag.ptr;

	return k->id.len > 0 && offset < tag.len;
}

static bool has_one_tag(const struct colocate_rule *rule, const struct family_request *r)
{
	const struct slice first = tag_of(rule, r->key[0].name);

	for (unsigned i = 1; i < r->count; i++) {
		if (!slice_equals(first, tag_of(rule, r->key[i].name)))
			return false;
	}
	return true;
}

/* ---- groups ---- */

/* With few ids, one tag for each would gather the family too. */
static bool may_join(const struct adviser *a, const struct family_request *r)
{
	for (const struct family_key *k = r->key; k < r->key + r->count; k++) {
		const struct key_family *family = &a->f->family[k->family];

		if (k->family == 0)
			return false;
		if (r->relation == RELATION_FIXED
			    ? key_family_is_spread(family) && has_id_in_tag(&a->accepted, k)
			    : a->is_fixed[k->family] || family->id_count < FAMILY_IDS)
			return false;
	}
	return true;
}

static void join(struct adviser *a, enum key_relation relation)
{
	for (const struct family_request *r = a->f->request; r < a->end; r++) {
		if (r->relation != relation || !may_join(a, r))
			continue;
		const unsigned group = a->family_group[r->key[0].family];

		for (const struct family_key *k = r->key; k < r->key + r->count; k++) {
			const unsigned old = a->family_group[k->family];

			a->is_fixed[k->family] = relation == RELATION_FIXED;
			for (unsigned i = 0; old != group && i < a->f->count; i++) {
				if (a->family_group[i] == old)
					a->family_group[i] = group;
			}
		}
	}
}

static void form_groups(struct adviser *a)
{
	for (unsigned i = 0; i < a->f->count; i++)
		a->family_group[i] = i;
	join(a, RELATION_FIXED);
	join(a, RELATION_ID);
	for (const struct family_request *r = a->f->request; r < a->end; r++) {
		const bool is_member = r->relation != RELATION_NONE && may_join(a, r);
		const unsigned group = a->family_group[r->key[0].family];

		a->request_group[r - a->f->request] = is_member ? group : NO_GROUP;
		if (is_member && r->sample->is_cross_shard)
			a->cross_shard_weight[group] += r->weight;
	}
}

static bool is_in_group(const struct adviser *a, const struct family_request *r, unsigned group)
{
	return a->request_group[r - a->f->request] == group;
}

/* ---- proposals ---- */

/* Adds the pattern to the proposal, and frees it. */
static void add_pattern(struct adviser *a, struct buf *pattern, enum place place)
{
	struct colocate_rule longer;
	struct buf text = { 0 };

	buf_printf(&text, "%s %.*s %s", place == PLACE_LAST ? a->proposed.text : "",
		   (int)pattern->len, pattern->data, place == PLACE_FIRST ? a->proposed.text : "");
	a->is_full = a->is_full || !colocate_parse(text.data, text.len, &longer, NULL);
	if (!a->is_full)
		a->proposed = longer;
	buf_free(&text);
	buf_free(pattern);
}

static void add_with_tag(struct adviser *a, struct buf *pattern, enum place place)
{
	buf_printf(pattern, "=%.*s", (int)a->tag.len, a->tag.data);
	add_pattern(a, pattern, place);
}

static void add_name(struct adviser *a, struct slice name, bool is_prefix, enum place place)
{
	struct buf pattern = { 0 };

	colocate_escape(&pattern, name.ptr, name.len);
	buf_append_str(&pattern, is_prefix ? "*" : "");
	add_with_tag(a, &pattern, place);
}

static bool has_new_tag(const struct adviser *a, struct slice name)
{
	return slice_equals(tag_of(&a->proposed, name), slice_of_buf(&a->tag));
}

static void for_each_key(struct adviser *a, unsigned group,
			 void (*visit)(struct adviser *a, const struct family_key *k))
{
	for (const struct family_request *r = a->f->request; r < a->end && !a->is_full; r++) {
		for (unsigned i = 0; i < r->count && is_in_group(a, r, group); i++)
			visit(a, &r->key[i]);
	}
}

static void tag_by_id(struct adviser *a, const struct family_key *k)
{
	const uint8_t *rest = k->id.ptr + k->id.len, *end = k->name.ptr + k->name.len;
	const uint8_t *colon = memchr(rest, ':', (size_t)(end - rest));
	struct buf pattern = { 0 };

	if (has_tag(&a->proposed, k->name))
		return;
	colocate_escape(&pattern, k->name.ptr, (size_t)(k->id.ptr - k->name.ptr));
	buf_append_str(&pattern, "{*}");
	colocate_escape(&pattern, rest, (size_t)((colon ? colon : end) - rest));
	buf_append_str(&pattern, colon ? ":*" : "");
	add_pattern(a, &pattern, PLACE_LAST);
}

static void propose_ids(struct adviser *a, unsigned group)
{
	for_each_key(a, group, tag_by_id);
}

/* Chooses a tag that one of the group's fixed names has already, or else makes one from `name`. A
 * hash tag is best, because no rule can change it. Next is a tag that the rule names, because keys
 * outside the samples have it too. */
static void choose_tag(struct adviser *a, unsigned group, struct slice name)
{
	static const struct colocate_rule no_rule;
	unsigned best = 0;

	while (name.len > TAG_BYTES_MAX || (name.len > 1 && ispunct(name.ptr[name.len - 1])))
		name.len--;
	for (unsigned i = 0; i < a->f->count; i++) {
		const struct key_family *family = &a->f->family[i];

		if (a->family_group[i] != group || family->has_ids ||
		    !has_tag(&a->accepted, family->prefix))
			continue;
		const struct slice tag = tag_of(&a->accepted, family->prefix);
		const unsigned rank = has_tag(&no_rule, family->prefix) ? 3
				      : is_named_by(&a->accepted, tag)  ? 2
									: 1;

		if (rank > best) {
			best = rank;
			name = tag;
		}
	}
	buf_clear(&a->tag);
	if (is_named_by(&a->accepted, name))
		buf_append(&a->tag, name.ptr, name.len);
	else
		colocate_escape(&a->tag, name.ptr, name.len);
}

static void tag_prefix(struct adviser *a, const struct family_key *k)
{
	if (k->id.len > 0 && !has_tag(&a->proposed, k->name))
		add_name(a, a->f->family[k->family].prefix, true, PLACE_LAST);
}

static void tag_name(struct adviser *a, const struct family_key *k)
{
	if (!has_tag(&a->proposed, k->name) && !has_new_tag(a, k->name))
		add_name(a, k->name, false, PLACE_LAST);
}

/* Prefixes come first, because they may cover fixed names. */
static void propose_names(struct adviser *a, unsigned group)
{
	choose_tag(a, group, a->f->family[group].prefix);
	for_each_key(a, group, tag_prefix);
	for_each_key(a, group, tag_name);
}

/* A script may get only a namespace as its key, such as jobs for jobs:wait. Returns the prefix with
 * its separator then, and otherwise `common`. */
static struct slice with_separator(const struct adviser *a, unsigned group, struct slice common)
{
	struct slice longer = common;
	bool is_name = false;

	for (const struct family_request *r = a->f->request; r < a->end; r++) {
		for (unsigned i = 0; i < r->count && is_in_group(a, r, group); i++) {
			const struct slice name = r->key[i].name;

			if (name.len == common.len)
				is_name = true;
			else if (ispunct(name.ptr[common.len]))
				longer = (struct slice){ name.ptr, common.len + 1 };
		}
	}
	return is_name ? longer : common;
}

/* Scripts often use keys that they do not declare, under the prefix of those that they do. */
static void propose_common_prefix(struct adviser *a, unsigned group)
{
	struct slice common = a->f->family[group].prefix;
	bool has_script = false;

	for (const struct family_request *r = a->f->request; r < a->end; r++) {
		for (unsigned i = 0; i < r->count && is_in_group(a, r, group); i++) {
			const struct slice name = r->key[i].name;

			has_script |= r->sample->kind == CLASS_SCRIPT;
			while (common.len > name.len ||
			       memcmp(common.ptr, name.ptr, common.len) != 0)
				common.len--;
		}
	}
	common = with_separator(a, group, common);
	while (common.len > 0 && !ispunct(common.ptr[common.len - 1]))
		common.len--;
	if (has_script && common.len > 1) {
		choose_tag(a, group, common);
		add_name(a, common, true, PLACE_LAST);
		for_each_key(a, group, tag_name);
	}
}

/* Adds the case of a pattern with braces in which they match `tag`, if it gives `name` that tag.
 * For bull:b:wait, {bull:*}:* becomes bull:b:*=TAG. */
static void add_case(struct adviser *a, struct slice word, struct slice name, struct slice tag)
{
	const uint8_t *open = memchr(word.ptr, '{', word.len),
		      *close = memchr(word.ptr, '}', word.len);
	struct colocate_rule alone;
	struct buf pattern = { 0 };

	if (!open || !close || !colocate_parse((const char *)word.ptr, word.len, &alone, NULL) ||
	    !has_tag(&alone, name) || !slice_equals(tag_of(&alone, name), tag))
		return;
	buf_append(&pattern, word.ptr, (size_t)(open - word.ptr));
	colocate_escape(&pattern, tag.ptr, tag.len);
	buf_append(&pattern, close + 1, (size_t)(word.ptr + word.len - close - 1));
	add_with_tag(a, &pattern, PLACE_FIRST);
}

/* Gives the new tag to the key, and to those that the rule keeps with it, sampled or not. */
static void replace_tag(struct adviser *a, const struct family_key *k)
{
	const struct slice old = tag_of(&a->accepted, k->name);

	if (has_new_tag(a, k->name) || has_id_in_tag(&a->accepted, k) ||
	    memchr(k->name.ptr, '{', k->name.len))
		return;
	const bool is_first = !has_new_tag(a, old);

	for (struct slice word = { 0 }; next_pattern(&a->accepted, &word);) {
		if (is_first && has_fixed_tag(word, old)) {
			struct buf pattern = { 0 };

			buf_append(&pattern, word.ptr, word.len - old.len - 1);
			add_with_tag(a, &pattern, PLACE_FIRST);
		}
		add_case(a, word, k->name, old);
	}
	if (is_named_by(&a->accepted, old) && !has_new_tag(a, old))
		add_name(a, old, false, PLACE_FIRST);
}

/* The default rule gives each queue its own tag, but a Celery worker may wait on several, and a
 * BullMQ flow spans them. */
static void propose_merge(struct adviser *a, unsigned group)
{
	propose_names(a, group);
	for_each_key(a, group, replace_tag);
}

/* ---- trying them ---- */

static bool gathers_spread_keys(const struct adviser *a, const struct family_request *r)
{
	for (const struct family_key *k = r->key; k < r->key + r->count; k++) {
		if (!key_family_is_spread(&a->f->family[k->family]))
			continue;
		const struct slice tag = tag_of(&a->proposed, k->name);

		if (!slice_equals(tag, tag_of(&a->accepted, k->name)) &&
		    (k->id.len == 0 || has_id_in_tag(&a->accepted, k)) &&
		    !has_id_in_tag(&a->proposed, k))
			return true;
	}
	return false;
}

static bool is_proposal_good(const struct adviser *a, unsigned group)
{
	double united = 0, divided = 0;

	for (const struct family_request *r = a->f->request; r < a->end; r++) {
		const bool was_united = has_one_tag(&a->accepted, r);
		const bool is_united = has_one_tag(&a->proposed, r);

		if (gathers_spread_keys(a, r) || (was_united && !is_united))
			return false;
		if (!is_in_group(a, r, group))
			continue;
		if (!is_united)
			divided += r->weight;
		else if (!was_united)
			united += r->weight;
	}
	return united > divided;
}

static bool try_proposal(struct adviser *a, void (*propose)(struct adviser *a, unsigned group),
			 unsigned group)
{
	a->proposed = a->accepted;
	a->is_full = false;
	propose(a, group);
	a->was_full |= a->is_full;
	if (a->is_full || !is_proposal_good(a, group))
		return false;
	a->accepted = a->proposed;
	return true;
}

static bool try_group(struct adviser *a, unsigned group)
{
	a->was_full = false;
	if (!a->is_fixed[group])
		return try_proposal(a, propose_ids, group);
	return try_proposal(a, propose_common_prefix, group) ||
	       try_proposal(a, propose_names, group) || try_proposal(a, propose_merge, group);
}

/* Returns the group with the most cross-shard requests that has not been taken, or NO_GROUP. */
static unsigned take_group(struct adviser *a)
{
	unsigned best = 0;

	for (unsigned i = 1; i < a->f->count; i++) {
		if (a->cross_shard_weight[i] > a->cross_shard_weight[best])
			best = i;
	}
	if (a->cross_shard_weight[best] <= 0)
		return NO_GROUP;
	a->cross_shard_weight[best] = 0;
	return best;
}

void colocate_advise(const struct key_families *families, const char *current,
		     struct colocate_advice *ret)
{
	struct adviser *a = mem_calloc(1, sizeof(*a));
	const bool is_valid = colocate_parse(current, strlen(current), &a->accepted, NULL);
	double cross_shard = 0, cured = 0;
	unsigned group;

	memset(ret, 0, sizeof(*ret));
	a->f = families;
	a->end = families->request + families->request_count;
	form_groups(a);
	for (unsigned i = 0; is_valid && i < GROUPS_MAX && (group = take_group(a)) != NO_GROUP;
	     i++) {
		if (try_group(a, group))
			memcpy(ret->value, a->accepted.value, sizeof(ret->value));
		else
			ret->is_rule_full |= a->was_full;
	}
	for (const struct family_request *r = a->f->request; r < a->end; r++) {
		const bool is_helped = ret->value[0] != '\0' && r->sample->is_cross_shard &&
				       r->count > 1 && has_one_tag(&a->accepted, r);

		for (unsigned i = 0; i < r->count; i++)
			ret->is_helped[r->key[i].family] |= is_helped;
		cross_shard += r->sample->is_cross_shard ? r->weight : 0;
		cured += is_helped ? r->weight : 0;
	}
	ret->cured_share = cured > 0 ? cured / cross_shard : 0;
	buf_free(&a->tag);
	mem_free(a);
}

/* A rule has no quotes, so none can end these. */
void colocate_advice_write_command(const struct colocate_advice *advice, struct buf *out)
{
	buf_printf(out, "bulkheadctl reshard " ADMIN_RULE_OPTION " '%s'", advice->value);
}

void colocate_advice_write_remedy(const struct colocate_advice *advice, const struct settings *s,
				  struct buf *out)
{
	buf_append_str(out, "All keys with one tag share a core, so check what else the new "
			    "patterns match. Then ");
	if (cluster_mode(s).is_member) {
		buf_printf(
			out,
			"set this on all members, as COLOCATION.md describes:\n  colocate = %s\n",
			advice->value);
		return;
	}
	buf_append_str(out, "run:\n  ");
	colocate_advice_write_command(advice, out);
	buf_append_str(out, "\n");
}
