/* Commands that answer something about each match. */
#include "types/json/command/json-local.h"

/* Redis' commands differ in what they answer when something is missing. NULL stands for nil. */
struct inspection {
	/* Returns false if it has replaced the reply with an error. */
	bool (*reply)(const struct inspection *how, struct request *r, struct json_value v);
	const char *no_key; /* for a JSONPath */
	const char *legacy_no_key, *legacy_no_match;
	enum json_kind kind;
	const char *legacy_other_kind; /* NULL: every kind has an answer */
};

static void reply_missing(struct exec *x, const char *error)
{
	if (error != NULL)
		exec_error(x, error);
	else
		resp_write_nil(x->reply, x->resp);
}

static void inspect(struct request *r, const struct inspection *how)
{
	const bool is_legacy = r->path.is_legacy;
	if (r->doc.entry == NULL) {
		reply_missing(r->x, is_legacy ? how->legacy_no_key : how->no_key);
		return;
	}
	const bool ignores_error =
		is_legacy && how->legacy_no_match == NULL && r->path.error != NULL;
	if (!ignores_error && !json_select(r))
		return;
	if (!is_legacy)
		resp_write_array_head(r->x->reply, r->count);
	else if (r->count == 0)
		reply_missing(r->x, how->legacy_no_match);
	for (size_t i = 0; i < r->count; i++) {
		if (how->legacy_other_kind != NULL && json_kind(r->matches[i].value) != how->kind)
			reply_missing(r->x, is_legacy ? how->legacy_other_kind : NULL);
		else if (!how->reply(how, r, r->matches[i].value))
			return;
	}
}

static void run_inspection(struct exec *x, const struct inspection *how)
{
	struct request r;
	if (json_begin(&r, x, 2))
		inspect(&r, how);
}

static bool reply_count(const struct inspection *how, struct request *r, struct json_value v)
{
	(void)how;
	resp_write_int(r->x->reply, json_count(v));
	return true;
}

void run_json_strlen(struct exec *x)
{
	static const struct inspection how = {
		reply_count,
		.no_key = ERR_JSON_NO_KEY,
		.legacy_no_match = ERR_JSON_NO_PATH,
		.kind = JSON_KIND_STRING,
		.legacy_other_kind = ERR_JSON_EXPECTED("string"),
	};
	run_inspection(x, &how);
}

void run_json_arrlen(struct exec *x)
{
	static const struct inspection how = {
		reply_count,
		.no_key = ERR_JSON_NO_KEY,
		.legacy_no_match = ERR_JSON_NO_PATH,
		.kind = JSON_KIND_ARRAY,
		.legacy_other_kind = ERR_JSON_NOT("an array"),
	};
	run_inspection(x, &how);
}

void run_json_objlen(struct exec *x)
{
	static const struct inspection how = {
		reply_count,
		.no_key = ERR_JSON_NOT("an object"),
		.kind = JSON_KIND_OBJECT,
		.legacy_other_kind = ERR_JSON_EXPECTED("object"),
	};
	run_inspection(x, &how);
}

static bool reply_names(const struct inspection *how, struct request *r, struct json_value v)
{
	struct json_iterator it;
	(void)how;
	resp_write_array_head(r->x->reply, json_count(v));
	for (json_iterate(&it, v, 0); json_next(&it);) {
		if (!exec_may_reply(r->x, it.child.name.len))
			return false;
		json_write_decoded(r->x->reply, json_text(it.child.name.ptr, it.child.name.len));
	}
	return true;
}

void run_json_objkeys(struct exec *x)
{
	static const struct inspection how = {
		reply_names,
		.no_key = ERR_JSON_NO_KEY,
		.kind = JSON_KIND_OBJECT,
		.legacy_other_kind = ERR_JSON_NOT("an object"),
	};
	run_inspection(x, &how);
}

static bool reply_type(const struct inspection *how, struct request *r, struct json_value v)
{
	static const char *const names[] = { "null",   "boolean", "number",
					     "string", "array",   "object" };
	const bool is_integer = json_kind(v) == JSON_KIND_NUMBER && json_number_read(v).is_integer;
	(void)how;
	resp_write_bulk_str(r->x->reply, is_integer ? "integer" : names[json_kind(v)]);
	return true;
}

void run_json_type(struct exec *x)
{
	const size_t begin = x->reply->len;
	run_inspection(x, &(struct inspection){ .reply = reply_type });
	if (x->resp == 3 && !x->is_error)
		resp_insert_head(x->reply, begin, x->resp, '*', 1);
}

static bool reply_resp(const struct inspection *how, struct request *r, struct json_value v)
{
	(void)how;
	return json_reply(r->x, v, &(struct reply_style){ .form = FORM_RESP });
}

void run_json_resp(struct exec *x)
{
	run_inspection(x, &(struct inspection){ reply_resp, .legacy_no_match = ERR_JSON_NO_PATH });
}

static bool reply_memory(const struct inspection *how, struct request *r, struct json_value v)
{
	(void)how;
	resp_write_int(r->x->reply, (int64_t)json_memory_bytes(r->x->sh, v));
	return true;
}

void run_json_debug_memory(struct exec *x)
{
	struct request r;
	json_request_init(&r, x);
	json_use_path(&r, 3);
	if (!json_open_key(&r, 2))
		return;
	if (r.doc.entry != NULL)
		inspect(&r,
			&(struct inspection){ reply_memory, .legacy_no_match = ERR_JSON_NO_PATH });
	else if (r.path.is_legacy)
		resp_write_int(x->reply, 0);
	else
		resp_write_array_head(x->reply, 0);
}

/* ---- JSON.ARRINDEX ---- */

struct search {
	struct inspection how;
	struct json_parsed wanted;
	int64_t start, stop;
};

static bool reply_index(const struct inspection *how, struct request *r, struct json_value array)
{
	const struct search *s = (const struct search *)how;
	const int64_t count = json_count(array), stop = s->stop > 0 ? s->stop : count + s->stop;
	int64_t found = -1, *work = &r->selection.work;
	struct json_iterator it;
	json_iterate(&it, array, json_nearest_index(s->start, count));
	while (found < 0 && *work >= 0 && json_next(&it) && it.child.index < stop) {
		if (json_equals(it.child.value, s->wanted.value, true, work))
			found = it.child.index;
	}
	if (*work < 0) {
		buf_clear(r->x->reply);
		return refuse(r->x, "ERR the search needs too much work on this document");
	}
	resp_write_int(r->x->reply, found);
	return true;
}

void run_json_arrindex(struct exec *x)
{
	struct search s = { .how = { reply_index, ERR_JSON_NO_PATH, ERR_JSON_NO_PATH,
				     ERR_JSON_NO_PATH, JSON_KIND_ARRAY,
				     ERR_JSON_EXPECTED("array") } };
	if ((x->argc <= 4 || exec_i64(x, 4, ERR_JSON_NOT_INT, &s.start)) &&
	    (x->argc <= 5 || exec_i64(x, 5, ERR_JSON_NOT_INT, &s.stop)) &&
	    (x->argc <= 6 || refuse_arity(x)) && json_read_value(x, 3, &s.wanted))
		run_inspection(x, &s.how);
}
