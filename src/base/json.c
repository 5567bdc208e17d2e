#include "bulkhead/base/json.h"

#include <inttypes.h>
#include <math.h>

void json_quote(struct buf *out, const char *bytes, size_t n)
{
	buf_append_str(out, "\"");
	for (size_t i = 0; i < n; i++) {
		const unsigned char c = (unsigned char)bytes[i];

		if (c == '"' || c == '\\')
			buf_printf(out, "\\%c", c);
		else if (c < ' ' || c > '~')
			buf_printf(out, "\\u%04x", c);
		else
			buf_append(out, &c, 1);
	}
	buf_append_str(out, "\"");
}

static void begin_value(struct buf *out, const char *name)
{
	if (out->len > 0 && out->data[out->len - 1] != '{' && out->data[out->len - 1] != '[')
		buf_append_str(out, ",");
	if (!name)
		return;
	json_quote(out, name, strlen(name));
	buf_append_str(out, ":");
}

void json_begin_object(struct buf *out, const char *name)
{
	begin_value(out, name);
	buf_append_str(out, "{");
}

void json_end_object(struct buf *out)
{
	buf_append_str(out, "}");
}

void json_begin_array(struct buf *out, const char *name)
{
	begin_value(out, name);
	buf_append_str(out, "[");
}

void json_end_array(struct buf *out)
{
	buf_append_str(out, "]");
}

void json_begin_row(struct buf *out)
{
	begin_value(out, NULL);
	buf_append_str(out, "\n{");
}

void json_end_rows(struct buf *out)
{
	buf_append_str(out, "\n]");
}

void json_end_document(struct buf *out)
{
	buf_append_str(out, "}\n");
}

void json_put_string(struct buf *out, const char *name, const char *value)
{
	begin_value(out, name);
	json_quote(out, value, strlen(value));
}

void json_put_bool(struct buf *out, const char *name, bool value)
{
	begin_value(out, name);
	buf_append_str(out, value ? "true" : "false");
}

void json_put_int(struct buf *out, const char *name, int64_t value)
{
	begin_value(out, name);
	buf_printf(out, "%" PRId64, value);
}

void json_put_uint(struct buf *out, const char *name, uint64_t value)
{
	begin_value(out, name);
	buf_printf(out, "%" PRIu64, value);
}

void json_put_double(struct buf *out, const char *name, double value, int digits)
{
	begin_value(out, name);
	if (isfinite(value))
		buf_printf(out, "%.*g", digits, value);
	else
		buf_append_str(out, "null");
}
