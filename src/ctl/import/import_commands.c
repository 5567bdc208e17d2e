/* Commands that a Redis has written down, or sends to its replicas, run again in their order. They
 * are passed on as they are, but for those about the connection itself. */
#include "import/import-local.h"

#include <inttypes.h>
#include <stdio.h>
#include <sysexits.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/command/table.h"

enum { LINE_MAX_BYTES = 1 << 16 };
#define ARGS_MAX INT32_MAX
/* What a proxy takes of a request before it runs. */
#define COMMAND_BYTES_MAX ((size_t)1 << 30)

/* "*3" or "$5": the number behind that sign. The server, which gets it as it is, wants the whole
 * line end. */
static bool read_number(struct input *in, char sign, uint64_t max, uint64_t *ret)
{
	size_t len;
	const char *line = input_line(in, LINE_MAX_BYTES, &len);

	return line && len > 1 && line[len] == '\r' && line[0] == sign &&
	       num_parse_u64(line + 1, len - 1, ret) && *ret <= max;
}

/* False: the input ended, or it is no command. */
static bool read_args(struct import *im, struct input *in, struct import_request *c)
{
	size_t begin;

	(void)input_held(in, &begin);
	if (!read_number(in, '*', ARGS_MAX, &c->argc) || c->argc == 0)
		return false;
	for (uint64_t i = 0; i < c->argc; i++) {
		uint64_t len;
		size_t at;
		const uint8_t *p;

		if (!read_number(in, '$', UINT32_MAX, &len))
			return false;
		(void)input_held(in, &at);
		if (len > im->string_max || at - begin + len > COMMAND_BYTES_MAX)
			return import_fail(im, EX_DATAERR,
					   "byte %" PRIu64 ": a command of %" PRIu64 " bytes "
					   "exceeds proto-max-bulk-len",
					   input_offset(in), len);
		p = input_take(in, len + 2);
		if (!p || p[len] != '\r' || p[len + 1] != '\n')
			return false;
		if (i < IMPORT_ARGS_KNOWN) {
			c->arg[i].at = at - begin;
			c->arg[i].len = len;
		}
	}
	c->bytes = (const char *)input_held(in, &c->len) + begin;
	c->len -= begin;
	return true;
}

static bool read_db(const struct import_request *c, unsigned i, uint64_t *ret)
{
	return i < c->argc && num_parse_u64(c->bytes + c->arg[i].at, c->arg[i].len, ret);
}

/* Writes the command's name and first argument, usually its key, as far as they fit. */
static size_t describe(const struct import_request *c, char out[CLIENT_NAME_BYTES])
{
	size_t len = 0;

	for (unsigned i = 0; i < 2 && i < c->argc && len < CLIENT_NAME_BYTES; i++) {
		size_t n = c->arg[i].len;

		if (i > 0)
			out[len++] = ' ';
		n = n < CLIENT_NAME_BYTES - len ? n : CLIENT_NAME_BYTES - len;
		memcpy(out + len, c->bytes + c->arg[i].at, n);
		len += n;
	}
	return len;
}

static void lose_command(struct import *im, const struct import_request *c, uint64_t position,
			 const char *why)
{
	char raw[CLIENT_NAME_BYTES], name[4 * CLIENT_NAME_BYTES + 8], what[256];

	losses_quote(name, sizeof(name), raw, describe(c, raw), sizeof(raw));
	snprintf(what, sizeof(what), "%s at byte %" PRIu64 ", database %" PRIu64, name, position,
		 im->stream_db);
	losses_add(&im->losses, what, why);
}

/* Does it move data between databases? Then one of them alone cannot be followed. */
static bool crosses_dbs(const struct import_request *c, uint64_t *ret_other)
{
	return (import_is_arg(c, 0, "MOVE") && read_db(c, 2, ret_other)) ||
	       (import_is_arg(c, 0, "SWAPDB") && read_db(c, 2, ret_other)) ||
	       (import_is_arg(c, 0, "COPY") && import_is_arg(c, 3, "DB") &&
		read_db(c, 4, ret_other)) ||
	       (import_is_arg(c, 0, "COPY") && import_is_arg(c, 4, "DB") &&
		read_db(c, 5, ret_other));
}

static bool has_no_db(const struct import_request *c)
{
	static const char *const names[] = { "MULTI",  "EXEC",     "PUBLISH",
					     "SCRIPT", "FUNCTION", "SPUBLISH" };

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		if (import_is_arg(c, 0, names[i]))
			return true;
	}
	return false;
}

static bool flushes_libraries(const struct import_request *c)
{
	return import_is_arg(c, 0, "FUNCTION") &&
	       (import_is_arg(c, 1, "FLUSH") ||
		(import_is_arg(c, 1, "RESTORE") && import_is_arg(c, 3, "FLUSH")));
}

static bool is_supported(const struct import_request *c)
{
	const struct arg name = { (const uint8_t *)c->bytes + c->arg[0].at,
				  (uint32_t)c->arg[0].len };
	bool unused;

	return command_find(1, &name, &unused) != NULL;
}

/* RedisBloom applies the pairs of a TOPK.INCRBY up to the first bad increment, and logs all of
 * them. This server would refuse the whole command, so only the applied pairs are written. */
static enum import_rewrite rewrite_topk_incrby(struct import *im, const struct import_request *c)
{
	enum { AMOUNT_MAX = 100000 };
	struct arg *args = import_split_request(c);
	uint32_t count = 1; /* the key */
	int64_t amount;

	while (count + 2 < c->argc &&
	       num_parse_i64((const char *)args[count + 1].ptr, args[count + 1].len, &amount) &&
	       amount >= 0 && amount <= AMOUNT_MAX)
		count += 2;
	if (count > 1)
		import_write_command(im, "TOPK.INCRBY", args, count);
	mem_free(args);
	return count > 1 ? IMPORT_REWRITE_WRITTEN : IMPORT_REWRITE_OMITTED;
}

static void send_command(struct import *im, const struct import_request *c, uint64_t position)
{
	char name[CLIENT_NAME_BYTES];
	const enum import_rewrite rewrite =
		import_is_arg(c, 0, "TOPK.INCRBY") && c->argc >= 4 && c->argc % 2 == 0
			? rewrite_topk_incrby(im, c)
			: import_indexes_rewrite(im, c);

	if (rewrite == IMPORT_REWRITE_OMITTED)
		return;
	/* Not sent, because it would abort the transaction around it. */
	if (rewrite == IMPORT_REWRITE_NONE && !is_supported(c)) {
		lose_command(im, c, position, "the command is not supported");
		return;
	}
	if (rewrite == IMPORT_REWRITE_NONE)
		client_put(im->server, c->bytes, c->len);
	client_sent(im->server, ABOUT_COMMAND, (uint32_t)im->stream_db, position, name,
		    describe(c, name));
	im->commands++;
}

static void pass_on(struct import *im, const struct import_request *c, uint64_t position)
{
	const char *why = NULL;
	uint64_t other = im->stream_db, first = im->stream_db;

	if (import_is_arg(c, 0, "SWAPDB"))
		(void)read_db(c, 1, &first);
	if (im->only_db != IMPORT_DB_ALL && crosses_dbs(c, &other) && other != first) {
		if (other != im->only_db && first != im->only_db)
			return;
		if (import_is_arg(c, 0, "SWAPDB"))
			client_fail(im->server,
				    "the source has swapped two databases, but --db selects one");
		else
			lose_command(im, c, position,
				     "it involves two databases, but --db selects one");
		return;
	}
	if (im->only_db != IMPORT_DB_ALL && import_is_arg(c, 0, "FLUSHALL")) {
		if (import_select(im, im->only_db, &why)) {
			(void)client_begin(im->server, "FLUSHDB", 0);
			client_sent(im->server, ABOUT_NOTHING, 0, position, NULL, 0);
		}
		return;
	}
	if (im->keeps_libraries && flushes_libraries(c)) {
		lose_command(im, c, position,
			     "it would remove the server's own function libraries");
		return;
	}
	if (!has_no_db(c) && !import_select(im, im->stream_db, &why)) {
		if (why)
			lose_command(im, c, position, why);
		return;
	}
	send_command(im, c, position);
}

static enum import_command run(struct import *im, const struct import_request *c, uint64_t position)
{
	im->has_content = true;
	if (import_is_arg(c, 0, "SELECT")) {
		if (!read_db(c, 1, &im->stream_db)) {
			(void)import_fail(im, EX_DATAERR,
					  "byte %" PRIu64
					  ": SELECT with an invalid database number",
					  position);
			return IMPORT_COMMAND_BAD;
		}
		return IMPORT_COMMAND_RUN;
	}
	if (im->is_checking) {
		if (import_is_arg(c, 0, "MULTI") || import_is_arg(c, 0, "EXEC"))
			im->is_in_transaction = import_is_arg(c, 0, "MULTI");
		return IMPORT_COMMAND_RUN;
	}
	if (import_is_arg(c, 0, "REPLCONF"))
		return import_is_arg(c, 1, "GETACK") ? IMPORT_COMMAND_ACK : IMPORT_COMMAND_RUN;
	if (import_is_arg(c, 0, "PING"))
		return IMPORT_COMMAND_RUN;
	im->writes += !import_is_arg(c, 0, "MULTI") && !import_is_arg(c, 0, "EXEC") &&
		      !import_is_arg(c, 0, "PUBLISH") && !import_is_arg(c, 0, "SPUBLISH");
	if (import_is_arg(c, 0, "MULTI")) {
		const char *why;
		/* In front of it: an EXEC that fails runs no SELECT. */
		(void)import_select(im, im->stream_db, &why);
		im->multi_db = im->selected_db;
		im->is_in_transaction = true;
	}
	pass_on(im, c, position);
	if (import_is_arg(c, 0, "EXEC")) {
		im->is_in_transaction = false;
		if (im->selected_db != im->multi_db)
			im->selected_db = IMPORT_DB_NONE;
	}
	return IMPORT_COMMAND_RUN;
}

enum import_command import_next_command(struct import *im, struct input *in, uint64_t position)
{
	struct import_request c = { 0 };
	const uint64_t begin = input_offset(in);
	enum import_command result;
	uint8_t sign;
	size_t len;

	input_release(in);
	if (!input_peek(in, &sign))
		return IMPORT_COMMAND_END;
	if (sign == '#' || sign == '\n') { /* a time, or a sign of life */
		const char *line = input_line(in, LINE_MAX_BYTES, &len);

		return line ? IMPORT_COMMAND_RUN : IMPORT_COMMAND_CUT;
	}
	if (!read_args(im, in, &c)) {
		if (in->has_ended && !im->failure[0])
			return IMPORT_COMMAND_CUT;
		(void)import_fail(im, EX_DATAERR, "byte %" PRIu64 ": expected a command", begin);
		return IMPORT_COMMAND_BAD;
	}
	result = run(im, &c, position + c.len);
	input_release(in);
	return result;
}
