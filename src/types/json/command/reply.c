/* Values as replies: as JSON text, or converted to the types of RESP. */
#include "bulkhead/store/memory.h"
#include "types/json/command/json-local.h"

enum {
	/* The arrays of paths, of matches and of EXEC also count against the reader's limit. */
	EXPANDED_DEPTH_MAX = RESP_DEPTH_MAX - 4,
	EXPANDED_GROWTH = 4,
};

bool json_read_form(struct exec *x, uint32_t i, enum reply_form refused, enum reply_form *ret)
{
	static const char *const words[FORM_RESP] = { "STRING", "STRINGS", "EXPAND1", "EXPAND" };
	for (enum reply_form form = 0; form < FORM_RESP; form++) {
		if (form != refused &&
		    json_bytes_equal(arg_bytes(x, i),
				     (struct json_bytes){ words[form], strlen(words[form]) })) {
			*ret = form;
			return true;
		}
	}
	return refuse(x, "ERR wrong reply format");
}

static bool is_formatted(const struct reply_style *style)
{
	return style->format.indent.len + style->format.newline.len + style->format.space.len > 0;
}

/* The result is valid until the next call. */
static struct json_value as_one_text(struct json_value v)
{
	static struct scratch_buf memory;
	struct buf *text = scratch_buffer(&memory);
	if (v.source == NULL)
		return v;
	json_print(text, v);
	return json_text(text->data, text->len);
}

static bool is_deeper(struct json_value v, size_t depth)
{
	struct json_iterator it;
	if (!json_is_container(v) || v.len <= 2 * depth)
		return false;
	for (json_iterate(&it, v, 0); depth > 0 && json_next(&it);) {
		if (is_deeper(it.child.value, depth - 1))
			return true;
	}
	return depth == 0;
}

const char *json_reply_refusal(const struct exec *x, struct json_value v,
			       const struct reply_style *style)
{
	const bool is_expanded = style->form >= FORM_EXPAND;
	if (!memory_allows_reply(x->sh, x->reply, v.len * (is_expanded ? EXPANDED_GROWTH : 1)))
		return ERR_OOM_NODE;
	if (is_expanded)
		return is_deeper(v, EXPANDED_DEPTH_MAX)
			       ? "ERR the value is nested too deeply for this reply format"
			       : NULL;
	if (!is_formatted(style))
		return NULL;
	const uint64_t len = json_print_formatted(NULL, as_one_text(v), &style->format);
	if (x->reply->len + len > JSON_BYTES_MAX)
		return "ERR the formatted reply would be longer than 512 MiB";
	return memory_allows_reply(x->sh, x->reply, len) ? NULL : ERR_OOM_NODE;
}

static void write_text(struct buf *out, struct json_value v, const struct reply_style *style)
{
	if (is_formatted(style)) {
		v = as_one_text(v);
		resp_write_bulk_head(out, json_print_formatted(NULL, v, &style->format));
		(void)json_print_formatted(out, v, &style->format);
	} else {
		resp_write_bulk_head(out, v.len);
		json_print(out, v);
	}
	buf_append(out, "\r\n", 2);
}

void json_write_decoded(struct buf *out, struct json_value string)
{
	resp_write_bulk_head(out, json_count(string));
	json_decode_string(out, string);
	buf_append(out, "\r\n", 2);
}

static void write_container(struct buf *out, int resp, struct json_value v,
			    const struct reply_style *style)
{
	const bool is_object = json_kind(v) == JSON_KIND_OBJECT;
	const size_t count = json_count(v);
	struct json_iterator it;
	if (style->form == FORM_RESP) {
		resp_write_array_head(out, 1 + (is_object ? 2 * count : count));
		resp_write_simple(out, is_object ? "{" : "[");
	} else if (is_object) {
		resp_write_map_head(out, resp, count);
	} else {
		resp_write_array_head(out, count);
	}
	for (json_iterate(&it, v, 0); json_next(&it);) {
		if (is_object)
			json_write_decoded(out, json_text(it.child.name.ptr, it.child.name.len));
		json_write_reply(out, resp, it.child.value, style);
	}
}

static void write_number(struct buf *out, int resp, struct json_number n)
{
	if (json_number_is_i64(n))
		resp_write_int(out, (int64_t)n.integer);
	else
		resp_write_double(out, resp, n.real);
}

void json_write_reply(struct buf *out, int resp, struct json_value v,
		      const struct reply_style *style)
{
	const enum json_kind kind = json_kind(v);
	if (style->form < (kind < JSON_KIND_STRING ? FORM_EXPAND1 : FORM_EXPAND))
		write_text(out, v, style);
	else if (json_is_container(v))
		write_container(out, resp, v, style);
	else if (kind == JSON_KIND_STRING)
		json_write_decoded(out, v);
	else if (kind == JSON_KIND_NUMBER)
		write_number(out, resp, json_number_read(v));
	else if (kind == JSON_KIND_NULL)
		resp_write_nil(out, resp);
	else if (style->form == FORM_RESP)
		resp_write_simple(out, v.text[0] == 't' ? "true" : "false");
	else
		resp_write_bool(out, resp, v.text[0] == 't');
}

bool json_reply(struct exec *x, struct json_value v, const struct reply_style *style)
{
	const char *error = json_reply_refusal(x, v, style);
	if (error != NULL) {
		buf_clear(x->reply);
		return refuse(x, error);
	}
	json_write_reply(x->reply, x->resp, v, style);
	return true;
}
