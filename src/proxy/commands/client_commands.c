/* CLIENT, as far as it is about the connection that asks, and CLIENT PAUSE. */
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "control/relay.h"
#include "drain.h"
#include "reply/reply.h"
#include "report/report.h"
#include "routing/blocked.h"
#include "session/session.h"

/* ---- names ---- */

/* A name that CLIENT LIST can show: printable, no blanks. */
static bool is_printable(const struct arg *name)
{
	for (uint32_t i = 0; i < name->len; i++) {
		if (name->ptr[i] < '!' || name->ptr[i] > '~')
			return false;
	}
	return true;
}

const char *client_name_refusal(const struct arg *name)
{
	_Static_assert(CLIENT_NAME_MAX == 256, "the error names the limit");
	if (!is_printable(name))
		return "ERR Client names cannot contain spaces, newlines or special characters.";
	return name->len < CLIENT_NAME_MAX ? NULL
					   : "ERR Client names cannot be longer than 255 bytes";
}

void client_set_name(struct client *c, const struct arg *name)
{
	memcpy(c->name, name->ptr, name->len);
	c->name[name->len] = 0;
}

void proxy_client_setname(struct client *c, uint32_t argc, const struct arg *argv)
{
	const char *error = client_name_refusal(&argv[2]);
	(void)argc;
	if (error) {
		client_error(c, error);
		return;
	}
	client_set_name(c, &argv[2]);
	reply_ok(c);
}

void proxy_client_getname(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf *out = client_reply(c);
	(void)argc;
	(void)argv;
	if (c->name[0])
		resp_write_bulk_str(out, c->name);
	else
		resp_write_nil(out, c->resp);
	client_reply_end(c);
}

void proxy_client_setinfo(struct client *c, uint32_t argc, const struct arg *argv)
{
	const struct arg *attribute = &argv[2], *value = &argv[3];
	char *field = NULL;
	(void)argc;
	_Static_assert(sizeof(c->lib_name) == sizeof(c->lib_ver), "one bound for both");
	if (arg_is(attribute, "lib-name"))
		field = c->lib_name;
	else if (arg_is(attribute, "lib-ver"))
		field = c->lib_ver;
	if (!field) {
		client_errorf(c, "ERR Unrecognized option '%.*s'", ARG_ECHO(attribute));
		return;
	}
	const char *name = (const char *)attribute->ptr;
	if (!is_printable(value)) {
		client_errorf(c, "ERR %.*s cannot contain spaces, newlines or special characters.",
			      (int)attribute->len, name);
		return;
	}
	if (value->len >= sizeof(c->lib_name)) {
		client_errorf(c, "ERR %.*s cannot be longer than %zu bytes", (int)attribute->len,
			      name, sizeof(c->lib_name) - 1);
		return;
	}
	memcpy(field, value->ptr, value->len);
	field[value->len] = 0;
	reply_ok(c);
}

/* ---- the connection ---- */

void proxy_client_id(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	reply_int(c, (int64_t)c->public_id);
}

void proxy_client_info(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf text;
	(void)argc;
	(void)argv;
	buf_init(&text);
	client_describe(c, &text);
	resp_write_verbatim(client_reply(c), c->resp, "txt", text.data, text.len);
	client_reply_end(c);
	buf_free(&text);
}

/* ---- switches ---- */

static void switch_flag(struct client *c, const struct arg *value, uint32_t flag)
{
	if (arg_is(value, "on")) {
		c->flags |= flag;
		reply_ok(c);
	} else if (arg_is(value, "off")) {
		c->flags &= ~flag;
		reply_ok(c);
	} else {
		client_error(c, "ERR syntax error");
	}
}

void proxy_client_no_evict(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	switch_flag(c, &argv[2], CLIENT_NO_EVICT);
}

/* As in Valkey, unknown capabilities are ignored. */
void proxy_client_capa(struct client *c, uint32_t argc, const struct arg *argv)
{
	for (uint32_t i = 2; i < argc; i++) {
		if (arg_is(&argv[i], "redirect"))
			c->flags |= CLIENT_CAPA_REDIRECT;
	}
	reply_ok(c);
}

void proxy_client_no_touch(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	switch_flag(c, &argv[2], CLIENT_NO_TOUCH);
}

void proxy_client_reply(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	if (arg_is(&argv[2], "on")) {
		c->flags &=
			~(uint32_t)(CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP | CLIENT_REPLY_SKIP_THIS);
		reply_ok(c);
	} else if (arg_is(&argv[2], "off")) {
		c->flags |= CLIENT_REPLY_OFF;
	} else if (arg_is(&argv[2], "skip")) {
		if (!(c->flags & CLIENT_REPLY_OFF))
			c->flags |= CLIENT_REPLY_SKIP;
	} else {
		client_error(c, "ERR syntax error");
	}
}

static void unblock_done(const struct relay_result *r)
{
	resp_write_int(r->reply, relay_sum(r) != 0);
}

static void unblock(struct client *c, int64_t id, bool with_error)
{
	struct unblock_order order = { .client = (uint64_t)id, .with_error = with_error };
	if (client_find_public(order.client))
		reply_int(c, (int64_t)blocked_unblock(&order));
	else
		relay_ask(c, RELAY_CLIENT_UNBLOCK, &order, sizeof(order), unblock_done);
}

void proxy_client_unblock(struct client *c, uint32_t argc, const struct arg *argv)
{
	int64_t id;
	if (argc > 4)
		reply_wrong_subcommand(c, "CLIENT", &argv[1]);
	else if (argc == 4 && !arg_is(&argv[3], "timeout") && !arg_is(&argv[3], "error"))
		client_error(c, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
	else if (!arg_int(&argv[2], INT64_MIN, INT64_MAX, &id))
		client_error(c, "ERR value is not an integer or out of range");
	else
		unblock(c, id, argc == 4 && arg_is(&argv[3], "error"));
}

/* ---- pause ---- */

static void pause_done(const struct relay_result *r)
{
	resp_write_ok(r->reply);
}

void proxy_client_pause(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct pause_order order = { .mode = PAUSE_ALL };
	int64_t timeout_ms, now_ms = (int64_t)clock_mono_ms();
	if (argc > 4) {
		reply_wrong_subcommand(c, "CLIENT", &argv[1]);
		return;
	}
	if (argc == 4 && arg_is(&argv[3], "write")) {
		order.mode = PAUSE_WRITE;
	} else if (argc == 4 && !arg_is(&argv[3], "all")) {
		client_error(c, "ERR CLIENT PAUSE mode must be WRITE or ALL");
		return;
	}
	if (!client_parse_timeout(c, &argv[2], (uint64_t)now_ms, &timeout_ms))
		return;
	order.until_ms = (uint64_t)(now_ms + timeout_ms);
	relay_ask_until(c, RELAY_PAUSE, &order, sizeof(order), drain_is_complete, pause_done);
}

void proxy_client_unpause(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct pause_order order = { .mode = PAUSE_NONE };
	(void)argc;
	(void)argv;
	relay_ask_until(c, RELAY_PAUSE, &order, sizeof(order), drain_is_complete, pause_done);
}
