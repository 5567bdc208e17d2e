/* Families that requests use together form a group, and each group gets patterns:
 *
 *   keys that share an id        cart:{*} user:{*}:*       they stay spread over all shards
 *   keys with fixed names        jobs:*=jobs done=jobs     they move to one partition
 *
 * The families are guesses, so each proposal is compiled and tried on the samples. It is kept only
 * if it gives most of its group's requests one tag, and gathers no family that must stay spread.
 * New patterns come last, so a key that has a tag keeps it; only the queues of one blocking command
 * may get another. */
#include "metrics/colocate_advice.h"

#include <ctype.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/request_class.h"

enum { GROUPS_MAX = 8, TAG_BYTES_MAX = 24, NO_GROUP = FAMILIES_MAX };

struct adviser {
	const struct key_families *f;
	const struct family_request *end; /* of f->request */
	struct colocate_rule accepted, proposed;
	bool is_full;                        /* the proposal lacks a pattern that did not fit */
	bool was_full;                       /* any proposal for this group did */
	bool overrides;                      /* its patterns come first */
	unsigned family_group[FAMILIES_MAX]; /* a group is named by one of its families */
	bool is_fixed[FAMILIES_MAX];         /* its group gets a fixed tag */
	unsigned request_group[FAMILY_REQUESTS_MAX];
	double cross_shard_weight[FAMILIES_MAX]; /* by group */
};

/* ---- tags ---- */

/* Returns the bytes that decide the key's partition. */
static struct key_text tag_of(const struct colocate_rule *rule, struct key_text name)
{
	const uint8_t *open = memchr(name.ptr, '{', name.len);
	const uint8_t *close =
		open ? memchr(open, '}', (size_t)(name.ptr + name.len - open)) : NULL;

	if (close && close > open + 1)
		return (struct key_text){ open + 1, (size_t)(close - open - 1) };
	const struct colocate_tag tag = colocate_tag_of(rule, name.ptr, name.len);
	return (struct key_text){ tag.ptr, tag.len };
}

static bool has_tag(const struct colocate_rule *rule, struct key_text name)
{
	const struct key_text tag = tag_of(rule, name);

	return tag.ptr != name.ptr || tag.len != name.len;
}

static bool has_one_tag(const struct colocate_rule *rule, const struct family_request *r)
{
	const struct key_text first = tag_of(rule, r->key[0].name);

	for (unsigned i = 1; i < r->count; i++) {
		if (!key_text_equal(first, tag_of(rule, r->key[i].name)))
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

		if (r->relation == RELATION_FIXED ? key_family_is_spread(family)
						  : k->family == 0 || a->is_fixed[k->family] ||
							    family->id_count < FAMILY_IDS)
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

/* Adds prefix, `middle`, suffix and `end` as one pattern. The two texts are literal. */
static void add_pattern(struct adviser *a, struct key_text prefix, const char *middle,
			struct key_text suffix, const char *end)
{
	struct colocate_rule longer;
	struct buf text = { 0 };

	if (a->is_full)
		return;
	buf_printf(&text, "%s ", a->overrides ? "" : a->proposed.text);
	colocate_escape(&text, prefix.ptr, prefix.len);
	buf_append_str(&text, middle);
	colocate_escape(&text, suffix.ptr, suffix.len);
	buf_printf(&text, "%s %s", end, a->overrides ? a->proposed.text : "");
	a->is_full = !colocate_parse(text.data, text.len, &longer, NULL);
	if (!a->is_full)
		a->proposed = longer;
	buf_free(&text);
}

static void propose_ids(struct adviser *a, unsigned group)
{
	for (const struct family_request *r = a->f->request; r < a->end; r++) {
		for (unsigned i = 0; i < r->count && is_in_group(a, r, group); i++) {
			const struct family_key *k = &r->key[i];
			const uint8_t *rest = k->id.ptr + k->id.len,
				      *end = k->name.ptr + k->name.len;
			const uint8_t *colon = memchr(rest, ':', (size_t)(end - rest));
			const struct key_text suffix = { rest,
							 (size_t)((colon ? colon : end) - rest) };

			if (!has_tag(&a->proposed, k->name))
				add_pattern(a, a->f->family[k->family].prefix, "{*}", suffix,
					    colon ? ":*" : "");
		}
	}
}

static bool is_named_by(const struct colocate_rule *rule, struct key_text tag)
{
	for (const char *at = strchr(rule->text, '='); at; at = strchr(at + 1, '=')) {
		if (key_text_equal(tag, (struct key_text){ (const uint8_t *)at + 1,
							   strcspn(at + 1, " ") }))
			return true;
	}
	return false;
}

/* Returns a tag that one of the group's fixed names has already, or else one made from `name`. A
 * tag that the rule names is preferred, because keys outside the samples have it too. */
static struct key_text choose_tag(const struct adviser *a, unsigned group, struct key_text name)
{
	struct key_text tag = { 0 };

	for (unsigned i = 0; i < a->f->count && !is_named_by(&a->accepted, tag); i++) {
		const struct key_family *family = &a->f->family[i];

		if (a->family_group[i] == group && !family->has_ids &&
		    has_tag(&a->accepted, family->prefix))
			tag = tag_of(&a->accepted, family->prefix);
	}
	if (tag.len > 0)
		return tag;
	while (name.len > TAG_BYTES_MAX || (name.len > 1 && ispunct(name.ptr[name.len - 1])))
		name.len--;
	return name;
}

/* Prefixes come first, because they may cover fixed names. */
static void propose_names(struct adviser *a, unsigned group)
{
	const struct key_text tag = choose_tag(a, group, a->f->family[group].prefix);

	for (unsigned pass = 0; pass < 2; pass++) {
		for (unsigned i = 0; i < a->f->count; i++) {
			const struct key_family *family = &a->f->family[i];

			if (a->family_group[i] == group && family->has_ids == (pass == 0) &&
			    (family->has_ids || !has_tag(&a->proposed, family->prefix)))
				add_pattern(a, family->prefix, family->has_ids ? "*=" : "=", tag,
					    "");
		}
	}
}

/* Scripts often use keys that they do not declare, under the prefix of those that they do. */
static void propose_common_prefix(struct adviser *a, unsigned group)
{
	struct key_text common = a->f->family[group].prefix;
	bool has_script = false;

	for (const struct family_request *r = a->f->request; r < a->end; r++) {
		for (unsigned i = 0; i < r->count && is_in_group(a, r, group); i++) {
			const struct key_text name = r->key[i].name;

			has_script |= r->sample->kind == CLASS_SCRIPT;
			while (common.len > name.len ||
			       memcmp(common.ptr, name.ptr, common.len) != 0)
				common.len--;
		}
	}
	while (common.len > 0 && !ispunct(common.ptr[common.len - 1]))
		common.len--;
	if (has_script && common.len > 1)
		add_pattern(a, common, "*=", choose_tag(a, group, common), "");
}

/* The default rule gives each Celery queue its own tag, but a worker may wait on several. */
static void propose_queues(struct adviser *a, unsigned group)
{
	const struct key_text tag = choose_tag(a, group, a->f->family[group].prefix);

	a->overrides = true;
	for (const struct family_request *r = a->f->request; r < a->end; r++) {
		if (!is_in_group(a, r, group) || r->sample->kind != CLASS_BLOCKING)
			continue;
		for (const struct family_key *k = r->key; k < r->key + r->count; k++) {
			if (k->id.len == 0 && !memchr(k->name.ptr, '{', k->name.len) &&
			    !key_text_equal(tag, tag_of(&a->proposed, k->name)))
				add_pattern(a, k->name, "=", tag, "");
		}
	}
}

/* ---- trying them ---- */

static bool gathers_spread_keys(const struct adviser *a, const struct family_request *r)
{
	for (const struct family_key *k = r->key; k < r->key + r->count; k++) {
		if (!key_family_is_spread(&a->f->family[k->family]))
			continue;
		const struct key_text tag = tag_of(&a->proposed, k->name);

		if (!key_text_equal(tag, tag_of(&a->accepted, k->name)) &&
		    (k->id.len == 0 || !memmem(tag.ptr, tag.len, k->id.ptr, k->id.len)))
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
	a->is_full = a->overrides = false;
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
	       try_proposal(a, propose_names, group) || try_proposal(a, propose_queues, group);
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
	}
	mem_free(a);
}
