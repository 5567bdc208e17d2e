/* What client libraries test their parsers with, so the values are Redis'. */
#include "bulkhead/command/debug_protocol.h"

#include "bulkhead/resp/writer.h"
#include "exec/exec-local.h"

#define WRONG_TYPE "ERR Wrong protocol type name. Please use one of the following: "

static void write_string(struct buf *b, int resp)
{
	(void)resp;
	resp_write_bulk_str(b, "Hello World");
}

static void write_integer(struct buf *b, int resp)
{
	(void)resp;
	resp_write_int(b, 12345);
}

static void write_double(struct buf *b, int resp)
{
	resp_write_double(b, resp, 3.141);
}

static void write_bignum(struct buf *b, int resp)
{
	static const char digits[] = "1234567999999999999999999999999999999";
	resp_write_big_number(b, resp, digits, sizeof(digits) - 1);
}

static void write_array(struct buf *b, int resp)
{
	(void)resp;
	resp_write_array_head(b, 3);
	for (int i = 0; i < 3; i++)
		resp_write_int(b, i);
}

static void write_set(struct buf *b, int resp)
{
	resp_write_set_head(b, resp, 3);
	for (int i = 0; i < 3; i++)
		resp_write_int(b, i);
}

static void write_map(struct buf *b, int resp)
{
	resp_write_map_head(b, resp, 3);
	for (int i = 0; i < 3; i++) {
		resp_write_int(b, i);
		resp_write_bool(b, resp, i == 1);
	}
}

/* An attribute stands in front of a reply, and a push beside one, so both come with one. */
static void write_attrib(struct buf *b, int resp)
{
	if (resp_write_attribute_head(b, resp, 1)) {
		resp_write_bulk_str(b, "key-popularity");
		resp_write_array_head(b, 2);
		resp_write_bulk_str(b, "key:123");
		resp_write_int(b, 90);
	}
	resp_write_bulk_str(b, "Some real reply following the attribute");
}

static void write_push(struct buf *b, int resp)
{
	resp_write_push_head(b, resp, 2);
	resp_write_bulk_str(b, "server-cpu-usage");
	resp_write_int(b, 42);
	resp_write_bulk_str(b, "Some real reply following the push reply");
}

static void write_verbatim(struct buf *b, int resp)
{
	static const char text[] = "This is a verbatim\nstring";
	resp_write_verbatim(b, resp, "txt", text, sizeof(text) - 1);
}

static void write_true(struct buf *b, int resp)
{
	resp_write_bool(b, resp, true);
}

static void write_false(struct buf *b, int resp)
{
	resp_write_bool(b, resp, false);
}

const char *debug_protocol_write(struct buf *out, int resp, const struct arg *type)
{
	static const struct {
		const char *name;
		void (*write)(struct buf *b, int resp);
	} types[] = {
		{ "string", write_string },     { "integer", write_integer },
		{ "double", write_double },     { "bignum", write_bignum },
		{ "null", resp_write_nil },     { "array", write_array },
		{ "set", write_set },           { "map", write_map },
		{ "attrib", write_attrib },     { "push", write_push },
		{ "verbatim", write_verbatim }, { "true", write_true },
		{ "false", write_false },
	};
	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
		if (!exec_arg_is(type, types[i].name))
			continue;
		if (types[i].write == write_push && resp < 3)
			return "ERR RESP2 is not supported by this command";
		types[i].write(out, resp);
		return NULL;
	}
	return WRONG_TYPE DEBUG_PROTOCOL_TYPES;
}
