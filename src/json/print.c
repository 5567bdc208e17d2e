#include "bulkhead/json/print.h"

#include "bulkhead/base/hash.h"

typedef void (*piece_fn)(void *arg, const char *bytes, size_t len);

static void each_piece(struct json_value v, piece_fn take, void *arg)
{
	struct json_run run;
	if (v.source == NULL) {
		take(arg, v.text, v.len);
		return;
	}
	take(arg, v.text, 1);
	for (bool has_run = v.source->seek(v.node, &(uint32_t){ 0 }, &run); has_run;) {
		const bool is_nested = run.nested.source != NULL;
		take(arg, run.text.text + 1, run.text.len - 2 - is_nested);
		if (is_nested)
			each_piece(run.nested, take, arg);
		has_run = v.source->next(&run);
		if (has_run && json_is_container(v))
			take(arg, ",", 1);
	}
	take(arg, v.text + 1, 1);
}

static void append_piece(void *out, const char *bytes, size_t len)
{
	buf_append(out, bytes, len);
}

void json_print(struct buf *out, struct json_value v)
{
	buf_reserve(out, v.len);
	each_piece(v, append_piece, out);
}

static void sum_piece(void *arg, const char *bytes, size_t len)
{
	uint32_t *crc = arg;
	*crc = crc32c(*crc, bytes, len);
}

uint64_t json_checksum(struct json_value v)
{
	uint32_t crc = 0;
	each_piece(v, sum_piece, &crc);
	return (uint64_t)v.len << 32 | crc;
}

static uint64_t repeat(struct buf *out, struct json_bytes bytes, unsigned times)
{
	for (unsigned i = 0; out != NULL && bytes.len > 0 && i < times; i++)
		buf_append(out, bytes.ptr, bytes.len);
	return bytes.len * times;
}

static uint64_t break_line(struct buf *out, const struct json_format *f, unsigned depth)
{
	const uint64_t len = repeat(out, f->newline, 1);
	return len + repeat(out, f->indent, depth);
}

uint64_t json_print_formatted(struct buf *out, struct json_value text, const struct json_format *f)
{
	const char *end = text.text + text.len;
	uint64_t len = 0;
	unsigned depth = 0;
	/* The limit on `len` keeps a measurement from overflowing. */
	for (const char *at = text.text, *next; at < end && len < BUF_SIZE_MAX; at = next) {
		const bool opens = (*at == '[' || *at == '{') && at[1] != ']' && at[1] != '}';
		const bool closes = *at == ']' || *at == '}';
		next = opens || closes || *at == ',' || *at == ':' ? at + 1 : json_skip(at, end);
		if (closes)
			len += break_line(out, f, --depth);
		len += repeat(out, (struct json_bytes){ at, (size_t)(next - at) }, 1);
		depth += opens;
		if (opens || *at == ',')
			len += break_line(out, f, depth);
		else if (*at == ':')
			len += repeat(out, f->space, 1);
	}
	return len;
}
