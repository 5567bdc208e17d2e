/* JSON.SET, JSON.MSET and JSON.MERGE: they write to the matches, or add a member if there are
 * none. */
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
			return json_refuse(x, "ERR invalid FPHA type");
	}
	return true;
}

static bool read_input_format(struct exec *x, uint32_t i)
{
	return exec_arg_is(&x->argv[i], "json") || exec_arg_is(&x->argv[i], "string") ||
	       json_refuse(x, exec_arg_is(&x->argv[i], "bson") ? "ERR FORMAT BSON is not supported"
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
			return json_refuse(x, ERR_SYNTAX);
		else if (++i == x->argc)
			return json_refuse_arity(x);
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

/* Like Redis, patches the matches in their own order. An earlier patch may have moved or removed a
 * member on the way, so each is looked up by name again. */
static void merge_match(struct request *r, struct json_bytes steps, struct json_value patch)
{
	static struct scratch_buf memory;
	struct buf *location = scratch_buffer(&memory);
	struct json_child at = { .value = json_root(r->doc.entry) };
	for (struct json_step step; json_location_next(&steps, &step);) {
		const bool exists = step.name.len > 0 ? json_find(at.value, step.name, &at)
						      : json_child_at(at.value, step.index, &at) &&
								at.name.len == 0;
		if (!exists)
			return;
		json_location_push(location, at.index, at.name);
	}
	merge_at(r, location, at.value, patch);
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

/* Skips a path that an earlier write to the same key has made unfit. Any other error is a limit,
 * and undoes the command. */
static void write_triple(struct request *r, uint32_t i)
{
	struct exec *x = r->x;
	const struct arg argv[] = { arg_of_text("json.mset"), x->argv[i], x->argv[i + 1],
				    x->argv[i + 2] };
	struct write w = { 0 };
	if (!prepare(r, i, &w))
		x->is_aborted = true;
	else if (w.error == NULL && exec_is_own(x, &r->key))
		perform(r, &w);
	else if (w.error == NULL)
		(void)exec_ship(x, &r->key, COMMAND_json_mset, 4, argv, NULL);
}

void run_json_mset(struct exec *x)
{
	struct request r;
	if (x->argc % 3 != 1 && !json_refuse_arity(x))
		return;
	json_request_init(&r, x);
	for (uint32_t i = 1; i < x->argc; i += 3) {
		struct write w = { 0 };
		if (!prepare(&r, i, &w) || (w.error != NULL && !json_refuse(x, w.error)))
			return;
	}
	json_request_init(&r, x);
	for (uint32_t i = 1; i < x->argc && !x->is_aborted; i += 3)
		write_triple(&r, i);
	if (!x->is_aborted)
		resp_write_ok(x->reply);
}
