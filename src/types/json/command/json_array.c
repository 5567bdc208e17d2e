/* Commands that change arrays. */
#include "bulkhead/base/num.h"
#include "types/json/command/json-local.h"

#define ARRAY_EDIT .kind = JSON_KIND_ARRAY, .none_error = ERR_JSON_NOT("an array")

/* ---- JSON.ARRAPPEND, JSON.ARRINSERT ---- */

struct insertion {
	struct edit edit;
	struct json_value values; /* an array */
	unsigned depth;           /* of that */
	int64_t index;
};

static int64_t index_in(const struct insertion *in, int64_t count)
{
	return !in->edit.is_positional ? count : in->index < 0 ? count + in->index : in->index;
}

static const char *check_insertion(struct edit *e, struct request *r, const struct match *m)
{
	const struct insertion *in = (struct insertion *)e;
	const int64_t count = json_count(m->value), index = index_in(in, count);
	(void)r;
	if (index < 0 || index > count)
		return "ERR index out of bounds";
	return json_location_depth(m->location) + in->depth > JSON_DEPTH_MAX ? ERR_JSON_TOO_DEEP
									     : NULL;
}

/* One element at a time, because each needs a dot of its own in a cluster. */
static void insert_values(struct edit *e, struct request *r, const struct match *m,
			  struct json_value now, struct buf *reply)
{
	const struct insertion *in = (struct insertion *)e;
	const int64_t count = json_count(now);
	struct json_iterator it;
	for (json_iterate(&it, in->values, 0); json_next(&it);) {
		struct json_child element = it.child;
		element.index += (uint32_t)index_in(in, count);
		json_note_change(r, mut_json_add(&r->doc, m->location, &element));
	}
	resp_write_int(reply, count + (int64_t)e->children);
}

static void run_insertion(struct exec *x, bool has_index)
{
	static struct scratch_buf memory;
	struct buf *values = scratch_buffer(&memory);
	struct insertion in = { .edit = { ARRAY_EDIT, check_insertion, insert_values,
					  .is_positional = has_index } };
	struct json_parsed parsed;
	struct request r;
	if (has_index && !exec_i64(x, 3, ERR_JSON_NOT_INT, &in.index))
		return;
	for (uint32_t i = 3 + has_index; i < x->argc; i++) {
		if (!json_read_value(x, i, &parsed))
			return;
		buf_append(values, in.edit.children++ == 0 ? "[" : ",", 1);
		json_print(values, parsed.value);
		in.depth = parsed.depth < in.depth ? in.depth : parsed.depth + 1;
	}
	buf_append(values, "]", 1);
	in.values = json_text(values->data, values->len);
	in.edit.bytes = values->len;
	if (json_begin(&r, x, 2))
		json_edit(&r, &in.edit);
}

void run_json_arrappend(struct exec *x)
{
	if (x->argc > 3 || refuse_arity(x))
		run_insertion(x, false);
}

void run_json_arrinsert(struct exec *x)
{
	run_insertion(x, true);
}

/* ---- JSON.ARRPOP ---- */

struct pop {
	struct edit edit;
	struct reply_style style;
	int64_t index;
};

static void pop_element(struct edit *e, struct request *r, const struct match *m,
			struct json_value now, struct buf *reply)
{
	const struct pop *pop = (struct pop *)e;
	struct json_child element;
	if (!json_child_at(now, json_nearest_index(pop->index, json_count(now)), &element)) {
		resp_write_nil(reply, r->x->resp);
		return;
	}
	const char *error = json_reply_refusal(r->x, element.value, &pop->style);
	if (error != NULL) {
		exec_abort(r->x, error);
		return;
	}
	json_write_reply(reply, r->x->resp, element.value, &pop->style);
	json_note_change(r, mut_json_remove(&r->doc, m->location,
					    (struct json_range){ element.index, 1 }));
}

void run_json_arrpop(struct exec *x)
{
	struct pop pop = { { ARRAY_EDIT, .apply = pop_element, .is_positional = true },
			   { .form = FORM_STRINGS },
			   -1 };
	const bool has_format = x->argc > 3 && exec_arg_is(&x->argv[2], "format");
	const uint32_t path = has_format ? 4 : 2;
	struct request r;
	if (has_format && !json_read_form(x, 3, FORM_STRING, &pop.style.form))
		return;
	if (path + 1 < x->argc) /* Redis ignores an index that is not a number */
		(void)num_parse_i64(arg_bytes(x, path + 1).ptr, x->argv[path + 1].len, &pop.index);
	if (has_format && x->resp == 2)
		exec_error(x, ERR_JSON_NEEDS_RESP3);
	else if (pop.style.form != FORM_STRINGS &&
		 (path == x->argc || json_path_is_legacy(arg_bytes(x, path))))
		exec_error(x, "Legacy paths are supported only with FORMAT STRINGS");
	else if (json_begin(&r, x, path))
		json_edit(&r, &pop.edit);
}

/* ---- JSON.ARRTRIM ---- */

struct trim {
	struct edit edit;
	int64_t start, stop;
};

static void trim_array(struct edit *e, struct request *r, const struct match *m,
		       struct json_value now, struct buf *reply)
{
	const struct trim *trim = (struct trim *)e;
	const uint32_t count = json_count(now);
	uint32_t first = json_nearest_index(trim->start, count),
		 end = json_nearest_index(trim->stop, count) + 1;
	if (count == 0 || trim->start >= count || first >= end)
		first = end = 0;
	if (end < count)
		json_note_change(r, mut_json_remove(&r->doc, m->location,
						    (struct json_range){ end, count - end }));
	/* Redis raises the event even if nothing was removed. */
	json_note_change(r, first == 0 || mut_json_remove(&r->doc, m->location,
							  (struct json_range){ 0, first }));
	resp_write_int(reply, end - first);
}

void run_json_arrtrim(struct exec *x)
{
	struct trim trim = { .edit = { ARRAY_EDIT, .apply = trim_array, .is_positional = true } };
	struct request r;
	if (exec_i64(x, 3, ERR_JSON_NOT_INT, &trim.start) &&
	    exec_i64(x, 4, ERR_JSON_NOT_INT, &trim.stop) && json_begin(&r, x, 2))
		json_edit(&r, &trim.edit);
}
