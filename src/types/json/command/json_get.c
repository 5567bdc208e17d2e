/* JSON.GET and JSON.MGET. */
#include "types/json/command/json-local.h"

struct get {
	struct reply_style style;
	uint32_t *paths, count; /* argument numbers */
	bool is_legacy;         /* all paths are */
};

static struct json_bytes *white_space_option(const struct arg *word, struct json_format *format)
{
	if (exec_arg_is(word, "indent"))
		return &format->indent;
	if (exec_arg_is(word, "newline"))
		return &format->newline;
	return exec_arg_is(word, "space") ? &format->space : NULL;
}

static bool read_options(struct exec *x, struct get *g)
{
	static struct scratch memory;
	*g = (struct get){ .paths = scratch_take(&memory, x->argc * sizeof(*g->paths)),
			   .is_legacy = true };
	for (uint32_t i = 2; i < x->argc; i++) {
		struct json_bytes *option = white_space_option(&x->argv[i], &g->style.format);
		const bool is_format = exec_arg_is(&x->argv[i], "format");
		if (is_format && x->resp == 2 && g->count == 0)
			return refuse(x, ERR_JSON_NEEDS_RESP3);
		if ((is_format || option != NULL) && ++i == x->argc)
			return refuse_arity(x);
		if (is_format && !json_read_form(x, i, FORM_STRINGS, &g->style.form))
			return false;
		if (option != NULL) {
			*option = arg_bytes(x, i);
		} else if (!is_format && !exec_arg_is(&x->argv[i], "noescape")) {
			g->paths[g->count++] = i;
			g->is_legacy &= json_path_is_legacy(arg_bytes(x, i));
		}
	}
	if (g->count == 0)
		g->paths[g->count++] = x->argc;
	if (x->resp == 2)
		g->style.form = FORM_STRING;
	return true;
}

static uint64_t length_of_matches(const struct request *r)
{
	uint64_t len = (r->wants_first_only ? 0u : 2u) + (r->count > 0 ? r->count - 1 : 0);
	for (size_t i = 0; i < r->count; i++)
		len += r->matches[i].value.len;
	return len;
}

/* Appends an array of the matches, or the one match of a legacy path. */
static void print_matches(const struct request *r, struct buf *out)
{
	buf_append(out, "[", !r->wants_first_only);
	for (size_t i = 0; i < r->count; i++) {
		buf_append(out, ",", i > 0);
		json_print(out, r->matches[i].value);
	}
	buf_append(out, "]", !r->wants_first_only);
}

static bool reply_matches(const struct request *r)
{
	const uint64_t len = length_of_matches(r);
	if (!exec_may_reply(r->x, len))
		return false;
	resp_write_bulk_head(r->x->reply, len);
	print_matches(r, r->x->reply);
	buf_append(r->x->reply, "\r\n", 2);
	return true;
}

static bool select_existing(struct request *r)
{
	return json_select(r) &&
	       (r->count > 0 || !r->wants_first_only || refuse(r->x, ERR_JSON_NO_PATH));
}

/* Charges the comparisons, whose number grows with the square of the paths. */
static bool is_repeated(struct request *r, const struct get *g, uint32_t n)
{
	const struct json_bytes path = arg_bytes(r->x, g->paths[n]);
	for (uint32_t i = 0; i < n && r->selection.work >= 0; i++) {
		r->selection.work -= 1 + (int64_t)path.len / 32;
		if (json_bytes_equal(arg_bytes(r->x, g->paths[i]), path))
			return true;
	}
	return false;
}

/* Several paths give an object with a member for each. Like Redis, it leaves out invalid ones. */
static void reply_text(struct request *r, const struct get *g)
{
	static struct scratch_buf memory;
	struct buf *text = scratch_buffer(&memory);
	const bool is_object = g->count > 1;
	buf_append(text, "{", is_object);
	for (uint32_t i = 0; i < g->count; i++) {
		json_use_path(r, g->paths[i]);
		r->wants_first_only = g->is_legacy;
		if (is_object && (r->path.error != NULL || is_repeated(r, g, i)))
			continue;
		if (!select_existing(r) || !exec_may_reply(r->x, text->len + length_of_matches(r)))
			return;
		if (is_object) {
			buf_append(text, ",", text->len > 1);
			json_encode_string(text, arg_bytes(r->x, g->paths[i]));
			buf_append(text, ":", 1);
		}
		print_matches(r, text);
	}
	buf_append(text, "}", is_object);
	(void)json_reply(r->x, json_text(text->data, text->len), &g->style);
}

static void reply_expanded(struct request *r, const struct get *g)
{
	resp_write_array_head(r->x->reply, g->count);
	for (uint32_t i = 0; i < g->count; i++) {
		json_use_path(r, g->paths[i]);
		r->wants_first_only = false;
		r->count = 0;
		if (r->path.error == NULL && !json_select(r))
			return;
		resp_write_array_head(r->x->reply, r->count);
		for (size_t k = 0; k < r->count; k++) {
			if (!json_reply(r->x, r->matches[k].value, &g->style))
				return;
		}
	}
}

void run_json_get(struct exec *x)
{
	struct request r;
	struct get g;
	if (!read_options(x, &g) || !json_begin(&r, x, g.paths[0]))
		return;
	if (r.doc.entry == NULL)
		resp_write_nil(x->reply, x->resp);
	else if (g.style.form != FORM_STRING)
		reply_expanded(&r, &g);
	else if (x->argc > 3)
		reply_text(&r, &g);
	else if (select_existing(&r))
		(void)reply_matches(&r);
}

void run_json_mget(struct exec *x)
{
	struct request r;
	json_request_init(&r, x);
	json_use_path(&r, x->argc - 1);
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 1; i < x->argc - 1; i++) {
		json_look_up(&r, i);
		const bool is_usable = r.doc.entry != NULL &&
				       entry_type(r.doc.entry) == TYPE_JSON && r.path.error == NULL;
		if (x->is_aborted || (is_usable && !json_select(&r)))
			return;
		if (!is_usable || (r.count == 0 && r.path.is_legacy))
			resp_write_nil(x->reply, x->resp);
		else if (!reply_matches(&r))
			return;
	}
}
