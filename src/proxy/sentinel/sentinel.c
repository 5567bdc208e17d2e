#include "sentinel/sentinel.h"

#include <inttypes.h>

#include "bulkhead/command/permission.h"
#include "bulkhead/resp/writer.h"
#include "acl/sentinel_access.h"
#include "commands/commands.h"
#include "commands/table.h"
#include "pubsub/pubsub.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "sentinel/channels.h"
#include "sentinel/subcommands.h"
#include "sentinel/view.h"

static void write_server_section(struct buf *text)
{
	buf_printf(text,
		   "# Server\r\nredis_version:%s\r\nredis_mode:sentinel\r\n"
		   "run_id:%s\r\ntcp_port:%d\r\nuptime_in_seconds:%" PRIu64 "\r\n",
		   proxy.settings.reported_redis_version,
		   cluster_id_of(redirect_topology(), "sentinel", 0).text,
		   proxy.settings.sentinel_port, clockpage_uptime_ms(proxy.clock) / 1000);
}

static void write_sentinel_section(struct buf *text, const struct client *c)
{
	const struct topology *t = redirect_topology();
	const unsigned node = view_last_master(t);
	buf_printf(text,
		   "# Sentinel\r\nsentinel_masters:%d\r\nsentinel_tilt:0\r\n"
		   "sentinel_tilt_since_seconds:-1\r\nsentinel_total_tilt:0\r\n"
		   "sentinel_running_scripts:0\r\nsentinel_scripts_queue_length:0\r\n"
		   "sentinel_simulate_failure_flags:0\r\n",
		   node != ROUTE_NONE);
	if (node == ROUTE_NONE)
		return;
	const struct instance master = view_instance(t, node, INSTANCE_MASTER, c);
	buf_printf(text, "master0:name=%s,status=%s,address=%s:%u,slaves=%u,sentinels=%u\r\n",
		   master.name, master.is_down ? "sdown" : "ok", master.host, master.port,
		   view_count(t, INSTANCE_REPLICA), view_count(t, INSTANCE_SENTINEL) + 1);
}

static bool wants_section(uint32_t argc, const struct arg *argv, const char *name)
{
	for (uint32_t i = 1; i < argc; i++) {
		if (arg_is(&argv[i], name) || arg_is(&argv[i], "all") ||
		    arg_is(&argv[i], "default") || arg_is(&argv[i], "everything"))
			return true;
	}
	return argc == 1;
}

static void answer_info(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf text = { 0 };
	if (wants_section(argc, argv, "server"))
		write_server_section(&text);
	if (wants_section(argc, argv, "clients"))
		buf_printf(&text,
			   "%s# Clients\r\nconnected_clients:%" PRIu64 "\r\nmaxclients:%d\r\n",
			   text.len > 0 ? "\r\n" : "", sentinel_access_clients(),
			   proxy.settings.sentinel_maxclients);
	if (wants_section(argc, argv, "sentinel")) {
		buf_append_str(&text, text.len > 0 ? "\r\n" : "");
		write_sentinel_section(&text, c);
	}
	resp_write_verbatim(client_reply(c), c->resp, "txt", text.data, text.len);
	client_reply_end(c);
	buf_free(&text);
}

static void answer_role(struct client *c, uint32_t argc, const struct arg *argv)
{
	const bool has_primary = redirect_topology()->routes.has_primary;
	struct buf *out = client_reply(c);
	(void)argc;
	(void)argv;
	resp_write_array_head(out, 2);
	resp_write_bulk_str(out, "sentinel");
	resp_write_array_head(out, has_primary);
	if (has_primary)
		resp_write_bulk_str(out, view_name());
	client_reply_end(c);
}

/* Lettuce tries the next Sentinel only if its handshake fails. */
static void answer_hello(struct client *c, uint32_t argc, const struct arg *argv)
{
	const struct topology *t = redirect_topology();
	if (!t->routes.has_primary || view_master_for(c, t) != ROUTE_NONE)
		proxy_hello(c, argc, argv);
}

static void subscribe(struct client *c, uint32_t argc, const struct arg *argv)
{
	channels_subscribe(c, c->last_command->id == COMMAND_psubscribe, argc - 1, argv + 1);
}

static void unsubscribe(struct client *c, uint32_t argc, const struct arg *argv)
{
	channels_unsubscribe(c, c->last_command->id == COMMAND_punsubscribe, argc - 1, argv + 1);
}

/* These options concern keys, which no client of this port can read. Some clients send them to
 * every server, and give up after an error. */
static void accept_option(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	reply_ok(c);
}

static const proxy_command_fn handlers[COMMAND__COUNT] = {
	[COMMAND_auth] = proxy_auth,
	[COMMAND_client_caching] = accept_option,
	[COMMAND_client_capa] = accept_option,
	[COMMAND_client_getname] = proxy_client_getname,
	[COMMAND_client_id] = proxy_client_id,
	[COMMAND_client_no_evict] = accept_option,
	[COMMAND_client_no_touch] = accept_option,
	[COMMAND_client_setinfo] = proxy_client_setinfo,
	[COMMAND_client_setname] = proxy_client_setname,
	[COMMAND_client_tracking] = accept_option,
	[COMMAND_hello] = answer_hello,
	[COMMAND_info] = answer_info,
	[COMMAND_ping] = proxy_ping,
	[COMMAND_psubscribe] = subscribe,
	[COMMAND_punsubscribe] = unsubscribe,
	[COMMAND_quit] = proxy_quit,
	[COMMAND_role] = answer_role,
	[COMMAND_subscribe] = subscribe,
	[COMMAND_unsubscribe] = unsubscribe,
};

bool sentinel_knows(const struct command *cmd, const struct arg *name)
{
	return cmd != NULL ? handlers[cmd->id] != NULL : arg_is(name, "sentinel");
}

void sentinel_run(struct client *c, const struct command *cmd, uint32_t argc,
		  const struct arg *argv)
{
	/* SENTINEL has no row, and is allowed whenever ROLE is. */
	struct command row = cmd != NULL ? *cmd : command_table[COMMAND_role];
	if (cmd == NULL)
		row.name = "sentinel";
	const struct permissions may = { .is_authenticated = !auth_is_missing(c) };
	const char *error = permission_refusal(&may, &row);
	if (error != NULL)
		client_error(c, error);
	else if (!pubsub_refuses(c, &row))
		(cmd != NULL ? handlers[cmd->id] : subcommands_run)(c, argc, argv);
}
