#include "sentinel/sentinel.h"

#include <inttypes.h>

#include "bulkhead/command/permission.h"
#include "bulkhead/info/query.h"
#include "bulkhead/resp/writer.h"
#include "acl/acl.h"
#include "commands/commands.h"
#include "pubsub/pubsub.h"
#include "redirect/redirect.h"
#include "reply/reply.h"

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

/* No command of this port blocks. */
static void unblock(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	reply_int(c, 0);
}

/* Redis Sentinel has its own users, clients and process. Here they are those of the data ports. */
static void refuse(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	client_errorf(c, "ERR '%s' concerns the whole node; send it to the data port",
		      c->last_command->name);
}

static bool is_offered(const struct command *cmd);

static void answer_command(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf out = { 0 };
	const struct query q = { NULL, &out, c->resp, argc, argv, is_offered };
	const char *error = query_answer(c->last_command->id, &q);
	if (error != NULL) {
		client_error(c, error);
	} else {
		buf_append(client_reply(c), out.data, out.len);
		client_reply_end(c);
	}
	buf_free(&out);
}

/* A subcommand without a row has its parent's handler. */
static const proxy_command_fn handlers[COMMAND__COUNT] = {
	[COMMAND_acl] = refuse,
	[COMMAND_acl_cat] = proxy_acl_cat,
	[COMMAND_acl_genpass] = proxy_acl_genpass,
	[COMMAND_acl_help] = proxy_acl_help,
	[COMMAND_acl_whoami] = proxy_acl_whoami,
	[COMMAND_auth] = proxy_auth,
	[COMMAND_client] = refuse,
	[COMMAND_client_caching] = accept_option,
	[COMMAND_client_capa] = accept_option,
	[COMMAND_client_getname] = proxy_client_getname,
	[COMMAND_client_getredir] = proxy_client_getredir,
	[COMMAND_client_help] = proxy_client_help,
	[COMMAND_client_id] = proxy_client_id,
	[COMMAND_client_info] = proxy_client_info,
	[COMMAND_client_kill] = proxy_client_kill, /* these two see only this port's clients */
	[COMMAND_client_list] = proxy_client_list,
	[COMMAND_client_no_evict] = accept_option,
	[COMMAND_client_no_touch] = accept_option,
	[COMMAND_client_reply] = proxy_client_reply,
	[COMMAND_client_setinfo] = proxy_client_setinfo,
	[COMMAND_client_setname] = proxy_client_setname,
	[COMMAND_client_tracking] = accept_option,
	[COMMAND_client_trackinginfo] = proxy_client_trackinginfo,
	[COMMAND_client_unblock] = unblock,
	[COMMAND_command] = answer_command,
	[COMMAND_hello] = answer_hello,
	[COMMAND_info] = answer_info,
	[COMMAND_ping] = proxy_ping,
	[COMMAND_psubscribe] = subscribe,
	[COMMAND_publish] = refuse,
	[COMMAND_punsubscribe] = unsubscribe,
	[COMMAND_quit] = proxy_quit,
	[COMMAND_role] = answer_role,
	[COMMAND_shutdown] = refuse,
	[COMMAND_subscribe] = subscribe,
	[COMMAND_unsubscribe] = unsubscribe,
};

static proxy_command_fn handler_of(const struct command *cmd)
{
	return handlers[cmd->id] == NULL && cmd->parent >= 0 ? handlers[cmd->parent]
							     : handlers[cmd->id];
}

static bool is_offered(const struct command *cmd)
{
	return handler_of(cmd) != NULL;
}

bool sentinel_knows(const struct command *cmd, const struct arg *name)
{
	return cmd != NULL ? is_offered(cmd) : arg_is(name, "sentinel");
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
	if (error == NULL && (row.id == COMMAND_client_kill || row.id == COMMAND_client_list))
		error = users_refusal(c, cmd, argc, argv);
	if (error != NULL)
		client_error(c, error);
	else if (!pubsub_refuses(c, &row))
		(cmd != NULL ? handler_of(cmd) : subcommands_run)(c, argc, argv);
}
