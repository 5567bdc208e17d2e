/* A command is mirrored after the primary has answered, so one that leaves a choice to the server
 * can be replaced by one that makes the primary's choice. */
#include "shadow/shadow-local.h"

struct replacement {
	uint32_t index; /* 0: none */
	const char *text;
	size_t len;
};

/* Other errors are about the primary's own state: OOM, READONLY, NOSCRIPT, LOADING and so on. The
 * secondary would run the command and get ahead. */
static bool is_about_the_command(const char *reply, size_t len)
{
	static const char *const codes[] = { "ERR",     "WRONGTYPE", "BUSYKEY",   "BUSYGROUP",
					     "NOGROUP", "NOPROTO",   "INVALIDOBJ" };

	for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
		if (reply_has_code(reply, len, codes[i]))
			return true;
	}
	return false;
}

static void spop_as_srem(struct call *c, const char *reply, size_t len, const struct resp_head *h)
{
	bool is_single = h->type == '$';
	size_t count = is_single ? 1 : (size_t)h->value, at = is_single ? 0 : h->bytes;

	resp_write_array_head(&c->request, 2 + count);
	resp_write_bulk_str(&c->request, "SREM");
	resp_write_bulk(&c->request, c->argv[1].ptr, c->argv[1].len);
	buf_append(&c->request, reply + at, len - at);
	resp_write_int(&c->expected, (int64_t)count);
}

static uint32_t xadd_id_index(const struct call *c)
{
	uint32_t i = 2;

	while (i < c->argc) {
		if (call_arg_is(c, i, "maxlen") || call_arg_is(c, i, "minid"))
			i += call_arg_is(c, i + 1, "~") || call_arg_is(c, i + 1, "=") ? 3 : 2;
		else if (call_arg_is(c, i, "limit"))
			i += 2;
		else if (c->argv[i].len > 0 && (c->argv[i].ptr[0] | 0x20) >= 'a')
			i++; /* a flag such as NOMKSTREAM */
		else
			return i;
	}
	return 0;
}

/* The primary has served it, so the secondary has the data or gets it from one of the next calls.
 * A reader that waited for "$" can only miss its entry. */
static struct replacement short_timeout(const struct call *c)
{
	uint32_t block;

	if (!(c->cmd->acl & ACL_STREAM)) {
		bool is_first = c->cmd->pop == POP_SYNTAX_COUNTED;

		return (struct replacement){ is_first ? 1 : c->argc - 1, "1", 1 };
	}
	block = call_find_arg(c, call_arg_is(c, 1, "group") ? 4 : 1, "block");
	if (block == 0 || block > call_find_arg(c, 1, "streams"))
		return (struct replacement){ 0 };
	return c->traits & CALL_WRITES ? (struct replacement){ block + 1, "1000", 4 }
				       : (struct replacement){ block + 1, "1", 1 };
}

bool call_prepare(struct call *c, const char *reply, size_t len, bool is_queued)
{
	struct replacement r = { 0 };
	struct resp_head h;

	if ((c->traits & CALL_SKIPPED) || resp_read_head(reply, len, &h) != RESP_READ_DONE)
		return false;
	if (reply_is_error(reply)) {
		/* A script may have written before its error, whose code it chooses. */
		bool has_run = c->cmd && (c->cmd->flags & CMD_SCRIPT) &&
			       !reply_has_code(reply, len, "NOSCRIPT") &&
			       memmem(reply, len, "script", strlen("script"));

		if (!has_run && !is_about_the_command(reply, len))
			return false;
	} else if (call_is(c, COMMAND_spop) && !h.is_nil && (h.type == '$' || h.value > 0)) {
		spop_as_srem(c, reply, len, &h);
		return true;
	} else if (call_is(c, COMMAND_xadd) && h.type == '$' && !h.is_nil) {
		r = (struct replacement){ xadd_id_index(c), reply + h.bytes, (size_t)h.value };
	}
	if (c->cmd && (c->cmd->flags & CMD_BLOCKING) && !is_queued) {
		r = short_timeout(c);
		if (r.index != 0 && (h.is_nil || reply_is_error(reply)))
			return false;
	}
	resp_write_array_head(&c->request, c->argc);
	for (uint32_t i = 0; i < c->argc; i++) {
		if (i > 0 && i == r.index)
			resp_write_bulk(&c->request, r.text, r.len);
		else
			resp_write_bulk(&c->request, c->argv[i].ptr, c->argv[i].len);
	}
	buf_append(&c->expected, reply, len);
	return true;
}
