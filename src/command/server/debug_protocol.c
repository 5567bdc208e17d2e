/* What client libraries test their parsers with, so the values are Redis'. */
#include "bulkhead/command/debug_protocol.h"

#include "bulkhead/resp/writer.h"
#include "exec/exec-local.h"

#define WRONG_TYPE "ERR Wrong protocol type name. Please use one of the following: "

static void write_elements(struct buf *b)
{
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

const char *debug_protocol_write(struct buf *out, int resp, const struct arg *type)
{
	static const char digits[] = "1234567999999999999999999999999999999";
	static const char text[] = "This is a verbatim\nstring";

	if (exec_arg_is(type, "string")) {
		resp_write_bulk_str(out, "Hello World");
	} else if (exec_arg_is(type, "integer")) {
		resp_write_int(out, 12345);
	} else if (exec_arg_is(type, "double")) {
		resp_write_double(out, resp, 3.141);
	} else if (exec_arg_is(type, "bignum")) {
		resp_write_big_number(out, resp, digits, sizeof(digits) - 1);
	} else if (exec_arg_is(type, "null")) {
		resp_write_nil(out, resp);
	} else if (exec_arg_is(type, "array")) {
		resp_write_array_head(out, 3);
		write_elements(out);
	} else if (exec_arg_is(type, "set")) {
		resp_write_set_head(out, resp, 3);
		write_elements(out);
	} else if (exec_arg_is(type, "map")) {
		write_map(out, resp);
	} else if (exec_arg_is(type, "attrib")) {
		write_attrib(out, resp);
	} else if (exec_arg_is(type, "push")) {
		if (resp < 3)
			return "ERR RESP2 is not supported by this command";
		write_push(out, resp);
	} else if (exec_arg_is(type, "verbatim")) {
		resp_write_verbatim(out, resp, "txt", text, sizeof(text) - 1);
	} else if (exec_arg_is(type, "true")) {
		resp_write_bool(out, resp, true);
	} else if (exec_arg_is(type, "false")) {
		resp_write_bool(out, resp, false);
	} else {
		return WRONG_TYPE DEBUG_PROTOCOL_TYPES;
	}
	return NULL;
}
