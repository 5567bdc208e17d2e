/* JSON.SET, JSON.MSET and JSON.MERGE: they write to the matches, or add a member if there are
 * none. */
#include <stdlib.h>

#include "types/json/command/json-local.h"

enum condition { ALWAYS, IF_ABSENT, IF_PRESENT };

struct write {
	struct json_parsed parsed;
	enum condition condition;
	bool is_merge, is_narrowed;
	enum json_precision precision;
	/* set by plan() */
	enum { TO_NOTHING, TO_ROOT, TO_MATCHES, TO_NEW_MEMBER } target;
	struct json_bytes name; /* of the new member, whose parent is the only match */
	const char *error;      /* why the path does not fit the document */
};

/* ---- arguments ---- */

static bool read_precision(struct exec *x, uint32_t i, struct write *w)
{
	static const char *const words[] = { "bf16", "fp16", "fp32", "fp64" };
	w->is_narrowed = true;
	for (w->precision = JSON_BF16; !exec_arg_is(&x->argv[i], words[w->precision]);
	     w->precision++) {
		if (w->precision == JSON_FP64)
			return refuse(x, "ERR invalid FPHA type");
	}
	return true;
}

static bool read_input_format(struct exec *x, uint32_t i)
{
	return exec_arg_is(&x->argv[i], "json") || exec_arg_is(&x->argv[i], "string") ||
	       refuse(x, exec_arg_is(&x->argv[i], "bson") ? "ERR FORMAT BSON is not supported"
							  : "ERR wrong format");
}

static bool read_options(struct exec *x, struct write *w)
{
	for (uint32_t i = 4; i < x->argc; i++) {
		const struct arg *word = &x->argv[i];
		const bool takes_condition = !w->is_merge && w->condition == ALWAYS;
		const bool is_precision = !w->is_merge && exec_arg_is(word, "fpha");
		if (takes_condition && exec_arg_is(word, "nx"))
			w->condition = IF_ABSENT;
		else if (takes_condition && exec_arg_is(word, "xx"))
			w->condition = IF_PRESENT;
		else if (!is_precision && !exec_arg_is(word, "format"))
			return refuse(x, ERR_SYNTAX);
		else if (++i == x->argc)
			return refuse_arity(x);
		else if (!(is_precision ? read_precision(x, i, w) : read_input_format(x, i)))
			return false;
	}
	return true;
}

static bool narrow(struct exec *x, struct write *w)
{
	static const char *const names[] = { "BF16", "F16", "F32", "F64" };
	static struct scratch_buf memory;
	struct buf *text = scratch_buffer(&memory);
	if (!json_narrow_arrays(text, w->parsed.value, w->precision)) {
		exec_errorf(x, "value out of range for %s", names[w->precision]);
		return false;
	}
	w->parsed.value = json_text(text->data, text->len);
	return true;
}

/* ---- where to write ---- */

static bool plan_new_member(struct request *r, struct write *w)
{
	if (!json_path_is_singular(&r->path))
		w->error = "Err wrong static path";
	if (w->error != NULL || r->count > 0)
		return true;
	w->name = json_path_pop(&r->path);
	if (w->name.len == 0)
		w->error = "ERR array index out of range";
	else if (!json_select(r))
		return false;
	else if (r->count > 0 && json_kind(r->matches->value) == JSON_KIND_OBJECT)
		w->target = TO_NEW_MEMBER;
	return true;
}

static uint64_t count_members(struct json_value patch)
{
	struct json_iterator it;
	uint64_t count = 0;
	for (json_iterate(&it, patch, 0); json_kind(patch) == JSON_KIND_OBJECT && json_next(&it);)
		count += 1 + count_members(it.child.value);
	return count;
}

/* Sets the target or w->error, and changes nothing. */
static bool plan(struct request *r, struct write *w)
{
	const bool exists = r->doc.entry != NULL;
	if (!exists || (r->path.first == 0 && !w->is_merge)) {
		if (w->condition == (exists ? IF_ABSENT : IF_PRESENT))
			return true;
		w->target = TO_ROOT;
		w->error =
			r->path.first != 0 ? "ERR new objects must be created at the root" : NULL;
		return true;
	}
	if (!json_select(r))
		return false;
	if (r->count > 0 && w->condition != IF_ABSENT)
		w->target = TO_MATCHES;
	else if (w->condition != IF_PRESENT && !plan_new_member(r, w))
		return false;
	const bool is_patch = w->is_merge && json_kind(w->parsed.value) == JSON_KIND_OBJECT;
	if (!is_patch)
		json_keep_outermost(r);
	const unsigned depth = w->parsed.depth + (w->target == TO_NEW_MEMBER);
	for (size_t i = 0; w->target != TO_NOTHING && i < r->count; i++) {
		if (json_location_depth(r->matches[i].location) + depth > JSON_DEPTH_MAX)
			w->error = ERR_JSON_TOO_DEEP;
	}
	return w->error != NULL || json_may_add(r, r->count, w->parsed.value.len,
						is_patch ? count_members(w->parsed.value) : 1);
}

/* ---- merge patches (RFC 7396) ---- */

static void print_without_nulls(struct buf *out, struct json_value patch)
{
	struct json_iterator it;
	if (json_kind(patch) != JSON_KIND_OBJECT) {
		json_print(out, patch);
		return;
	}
	buf_append(out, "{", 1);
	const size_t begin = out->len;
	for (json_iterate(&it, patch, 0); json_next(&it);) {
		if (json_kind(it.child.value) == JSON_KIND_NULL)
			continue;
		buf_append(out, ",", out->len > begin);
		buf_append(out, it.child.name.ptr, it.child.name.len + 1); /* with its colon */
		print_without_nulls(out, it.child.value);
	}
	buf_append(out, "}", 1);
}

/* Returns what the patch makes of a value that is not an object; valid until the next call. */
static struct json_value without_nulls(struct json_value patch)
{
	static struct scratch_buf memory;
	struct buf *text = scratch_buffer(&memory);
	print_without_nulls(text, patch);
	return json_text(text->data, text->len);
}

static void merge_at(struct request *r, struct buf *location, struct json_value now,
		     struct json_value patch)
{
	struct json_iterator it;
	if (json_kind(patch) != JSON_KIND_OBJECT || json_kind(now) != JSON_KIND_OBJECT) {
		json_note_change(r, mut_json_set(&r->doc, json_bytes_of(location),
						 without_nulls(patch)));
		return;
	}
	for (json_iterate(&it, patch, 0); json_next(&it);) {
		const struct match object = { .value = now, .location = json_bytes_of(location) };
		const bool is_removal = json_kind(it.child.value) == JSON_KIND_NULL;
		struct json_child member;
		now = json_current(r, &object);
		if (!json_find(now, it.child.name, &member)) {
			member = (struct json_child){ without_nulls(it.child.value), it.child.name,
						      json_count(now) };
			json_note_change(r, is_removal || mut_json_add(&r->doc, object.location,
								       &member));
		} else if (is_removal) {
			json_note_change(r,
					 mut_json_remove(&r->doc, object.location,
							 (struct json_range){ member.index, 1 }));
		} else {
			json_location_push(location, member.index, member.name);
			merge_at(r, location, member.value, it.child.value);
			location->len = object.location.len;
		}
	}
}

/* Finds a match again after other writes, which may have moved or removed a member on the way.
 * Returns its present location, valid until the next call, or NULL if it is gone. */
static struct buf *relocate(const struct request *r, struct json_bytes steps,
			    struct json_value *ret)
{
	static struct scratch_buf memory;
	struct buf *location = scratch_buffer(&memory);
	struct json_child at = { .value = json_root(r->doc.entry) };
	for (struct json_step step; json_location_next(&steps, &step);) {
		const bool exists = step.name.len > 0 ? json_find(at.value, step.name, &at)
						      : json_child_at(at.value, step.index, &at) &&
								at.name.len == 0;
		if (!exists)
			return NULL;
		json_location_push(location, at.index, at.name);
	}
	*ret = at.value;
	return location;
}

/* Like Redis, patches the matches in their own order. */
static void merge_match(struct request *r, struct json_bytes steps, struct json_value patch)
{
	struct json_value now;
	struct buf *location = relocate(r, steps, &now);
	if (location != NULL)
		merge_at(r, location, now, patch);
}

/* ---- commands ---- */

static void perform(struct request *r, const struct write *w)
{
	const struct json_value value = w->parsed.value;
	if (w->target == TO_ROOT) {
		json_note_change(r, mut_json_set(&r->doc, JSON_ROOT, value));
	} else if (w->target == TO_NEW_MEMBER) {
		const struct json_child member = { value, w->name, json_count(r->matches->value) };
		json_note_change(r, mut_json_add(&r->doc, r->matches->location, &member));
	}
	for (size_t i = 0; w->target == TO_MATCHES && i < r->count; i++) {
		if (w->is_merge)
			merge_match(r, r->matches[i].location, value);
		else
			json_note_change(r, mut_json_set(&r->doc, r->matches[i].location, value));
	}
	r->has_changed = w->target != TO_NOTHING;
	json_notify(r);
}

/* The key is argument i, and the path and the value follow it. */
static bool prepare(struct request *r, uint32_t i, struct write *w)
{
	json_use_path(r, i + 1);
	return json_open_key(r, i) && json_read_value(r->x, i + 2, &w->parsed) &&
	       (!w->is_narrowed || narrow(r->x, w)) && plan(r, w);
}

static void run_write(struct exec *x, bool is_merge)
{
	struct write w = { .is_merge = is_merge };
	struct request r;
	json_request_init(&r, x);
	if (!read_options(x, &w) || !prepare(&r, 1, &w))
		return;
	if (w.error != NULL) {
		exec_error(x, w.error);
	} else if (w.target == TO_NOTHING) {
		resp_write_nil(x->reply, x->resp);
	} else {
		perform(&r, &w);
		resp_write_ok(x->reply);
	}
}

void run_json_set(struct exec *x)
{
	run_write(x, false);
}

void run_json_merge(struct exec *x)
{
	run_write(x, true);
}

/* ---- JSON.MSET ----
 *
 * Like Redis, it evaluates all paths before its first write. It then skips a match that an earlier
 * write has removed, and a new member that an earlier write has added. */

/* A key with its path and value. */
struct triple {
	const struct arg *args;
	uint32_t next; /* index of the next triple with this key; 0: none */
	bool is_first; /* of those with this key */
	bool is_root;
	size_t name_len; /* of a new member; 0: the matches are replaced */
	/* In a buffer of all triples: that name, then each match's location after its length. */
	size_t places_at, place_count;
};

static bool remember_places(struct request *r, const struct write *w, struct triple *t,
			    struct buf *places)
{
	t->is_root = w->target == TO_ROOT;
	t->name_len = w->target == TO_NEW_MEMBER ? w->name.len : 0;
	t->places_at = places->len;
	t->place_count = w->target == TO_MATCHES ? r->count : w->target == TO_NEW_MEMBER;
	bool fits = t->name_len == 0 || json_append_checked(r, places, w->name.ptr, w->name.len);
	for (size_t i = 0; fits && i < t->place_count; i++) {
		const struct json_bytes *location = &r->matches[i].location;
		fits = json_append_checked(r, places, &location->len, sizeof(size_t)) &&
		       json_append_checked(r, places, location->ptr, location->len);
	}
	return fits || refuse(r->x, r->error);
}

static void write_place(struct request *r, struct json_bytes steps, struct json_child child)
{
	struct json_value now;
	struct json_child existing;
	const struct buf *location = relocate(r, steps, &now);
	if (location == NULL)
		return;
	child.index = json_count(now);
	if (child.name.len == 0)
		json_note_change(r, mut_json_set(&r->doc, json_bytes_of(location), child.value));
	else if (json_kind(now) == JSON_KIND_OBJECT && !json_find(now, child.name, &existing))
		json_note_change(r, mut_json_add(&r->doc, json_bytes_of(location), &child));
}

/* The arguments are valid, so an error is a limit. */
static bool write_triple(struct request *r, const struct triple *t, const struct buf *places)
{
	const uint32_t i = (uint32_t)(t->args - r->x->argv);
	const struct json_bytes name = { places->data + t->places_at, t->name_len };
	struct json_bytes steps = name;
	struct json_parsed parsed;
	if (!json_open_key(r, i) || !json_read_value(r->x, i + 2, &parsed) ||
	    !json_may_add(r, t->place_count, parsed.value.len, 1))
		return false;
	if (t->is_root)
		json_note_change(r, mut_json_set(&r->doc, JSON_ROOT, parsed.value));
	for (size_t n = 0; n < t->place_count; n++) {
		const char *at = steps.ptr + steps.len;
		memcpy(&steps.len, at, sizeof(size_t));
		steps.ptr = at + sizeof(size_t);
		write_place(r, steps, (struct json_child){ .value = parsed.value, .name = name });
	}
	json_notify(r);
	return true;
}

static int compare_keys(const struct triple *a, const struct triple *b)
{
	return json_bytes_compare((struct json_bytes){ (const char *)a->args->ptr, a->args->len },
				  (struct json_bytes){ (const char *)b->args->ptr, b->args->len });
}

static int by_key(const void *p, const void *q)
{
	const struct triple *a = *(struct triple *const *)p, *b = *(struct triple *const *)q;
	return compare_keys(a, b) ?: (a > b) - (a < b);
}

static void link_by_key(struct triple *triples, uint32_t count)
{
	static struct scratch memory;
	struct triple **sorted = scratch_take(&memory, count * sizeof(struct triple *));
	for (uint32_t i = 0; i < count; i++)
		sorted[i] = &triples[i];
	qsort(sorted, count, sizeof(struct triple *), by_key);
	for (uint32_t i = 0; i < count; i++) {
		sorted[i]->is_first = i == 0 || compare_keys(sorted[i - 1], sorted[i]) != 0;
		if (!sorted[i]->is_first)
			sorted[i - 1]->next = (uint32_t)(sorted[i] - triples);
	}
}

/* Another shard gets all triples of a key in one command, so that it evaluates their paths before
 * it writes too. */
static void ship_triples(struct exec *x, const struct key *k, const struct triple *triples,
			 uint32_t first)
{
	static struct scratch memory;
	struct arg *argv = scratch_take(&memory, x->argc * sizeof(*argv));
	uint32_t argc = 1, i = first;
	argv[0] = arg_of_text("json.mset");
	do {
		memcpy(argv + argc, triples[i].args, 3 * sizeof(*argv));
		argc += 3;
		i = triples[i].next;
	} while (i != 0);
	(void)exec_ship(x, k, COMMAND_json_mset, argc, argv, NULL);
}

void run_json_mset(struct exec *x)
{
	static struct scratch memory;
	static struct scratch_buf place_memory;
	const uint32_t count = x->argc / 3;
	struct request r;
	if (x->argc % 3 != 1 && !refuse_arity(x))
		return;
	struct triple *triples = scratch_take(&memory, count * sizeof(*triples));
	struct buf *places = scratch_buffer(&place_memory);
	json_request_init(&r, x);
	for (uint32_t i = 0; i < count; i++) {
		struct write w = { 0 };
		triples[i] = (struct triple){ .args = &x->argv[1 + 3 * i] };
		if (!prepare(&r, 1 + 3 * i, &w) || (w.error != NULL && !refuse(x, w.error)) ||
		    !remember_places(&r, &w, &triples[i], places))
			return;
	}
	link_by_key(triples, count);
	for (uint32_t i = 0; i < count && !x->is_aborted; i++) {
		exec_key(x, 1 + 3 * i, &r.key);
		if (!exec_is_own(x, &r.key) && triples[i].is_first)
			ship_triples(x, &r.key, triples, i);
		else if (exec_is_own(x, &r.key) && !write_triple(&r, &triples[i], places))
			x->is_aborted = true;
	}
	if (!x->is_aborted)
		resp_write_ok(x->reply);
}
