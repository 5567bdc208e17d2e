/* Every authenticated user may ask where the master is, since it could not connect otherwise.
 * SENTINEL FAILOVER needs the right to run FAILOVER. */
#include "sentinel/sentinel.h"

#include <stdio.h>
#include <string.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/glob.h"
#include "bulkhead/command/arg.h"
#include "bulkhead/resp/writer.h"
#include "acl/acl.h"
#include "redirect/redirect.h"
#include "reply/reply.h"

#define ERR_NO_QUORUM "NOQUORUM This node does not hear failover-quorum members"

enum { HANDOVER_MS = 1000 };

static bool has_quorum(const struct topology *t)
{
	return t->routes.has_quorum && gossippage_is_recent(t->page, proxy.mono_ms);
}

static void answer_address(struct client *c, const struct topology *t)
{
	const unsigned node = view_master_for(c, t);
	if (node == ROUTE_NONE)
		return;
	const struct instance master = view_instance(t, node, INSTANCE_MASTER, c);
	struct buf *out = client_reply(c);
	resp_write_array_head(out, 2);
	resp_write_bulk_str(out, master.host);
	resp_write_bulk_int(out, master.port);
	client_reply_end(c);
}

static void answer_master(struct client *c, const struct topology *t)
{
	const unsigned node = view_master_for(c, t);
	if (node == ROUTE_NONE)
		return;
	view_write(client_reply(c), t, node, INSTANCE_MASTER, c);
	client_reply_end(c);
}

static void answer_masters(struct client *c, const struct topology *t)
{
	struct buf *out = client_reply(c);
	const unsigned master = view_last_master(t);
	size_t at = out->len, count = 0;
	for (bool has_name = master != ROUTE_NONE; has_name; has_name = view_next_name(), count++)
		view_write(out, t, master, INSTANCE_MASTER, c);
	resp_insert_head(out, at, c->resp, '*', count);
	client_reply_end(c);
}

static void answer_list(struct client *c, const struct topology *t, enum instance_role role)
{
	struct buf *out = client_reply(c);
	size_t at = out->len, count = 0;
	for (unsigned node = 0; node < t->routes.node_count; node++) {
		if (!view_lists(t, node, role))
			continue;
		view_write(out, t, node, role, c);
		count++;
	}
	resp_insert_head(out, at, c->resp, '*', count);
	client_reply_end(c);
}

static void answer_empty(struct client *c, const struct topology *t)
{
	(void)t;
	resp_write_array_head(client_reply(c), 0);
	client_reply_end(c);
}

/* Replicas in strong mode refuse the reads of clients that do not send READONLY. They are left out
 * as with Redis' `replica-announced no`, so that such clients read from the primary. */
static void answer_replicas(struct client *c, const struct topology *t)
{
	if (cluster_mode(&proxy.settings).reads_need_primary)
		answer_empty(c, t);
	else
		answer_list(c, t, INSTANCE_REPLICA);
}

static void answer_sentinels(struct client *c, const struct topology *t)
{
	/* Predis replaces its list with this one, which is empty just after a start. */
	if (view_master_for(c, t) != ROUTE_NONE)
		answer_list(c, t, INSTANCE_SENTINEL);
}

static void answer_myid(struct client *c, const struct topology *t)
{
	resp_write_bulk_str(client_reply(c), view_instance(t, 0, INSTANCE_SENTINEL, c).run_id.text);
	client_reply_end(c);
}

static void answer_ckquorum(struct client *c, const struct topology *t)
{
	unsigned heard;
	const unsigned quorum = view_quorum(&heard);
	(void)t;
	if (heard == 0 || heard < quorum) {
		client_errorf(c,
			      "NOQUORUM %u usable Sentinels. Not enough available Sentinels to "
			      "reach the specified quorum for this master",
			      heard);
		return;
	}
	buf_printf(client_reply(c),
		   "+OK %u usable Sentinels. Quorum and failover authorization can be reached\r\n",
		   heard);
	client_reply_end(c);
}

static bool has_successor(const struct topology *t)
{
	for (unsigned node = 0; node < t->routes.node_count; node++) {
		if (node != view_master(t) && t->routes.node[node].priority != 0 &&
		    !view_is_down(t, node, INSTANCE_REPLICA))
			return true;
	}
	return false;
}

static void run_failover(struct client *c, const struct topology *t)
{
	static const struct arg word = { (const uint8_t *)"failover", sizeof("failover") - 1 };
	static uint64_t asked_ms, asked_term;
	const bool was_asked = asked_ms != 0 && asked_term == t->routes.term[0] &&
			       proxy.mono_ms - asked_ms < HANDOVER_MS;
	const char *denial = users_refusal(c, &command_table[COMMAND_failover], 1, &word);
	audit_begin(c, &command_table[COMMAND_failover], 1, &word);
	if (denial != NULL) {
		client_error(c, denial);
	} else if (!has_quorum(t)) {
		client_error(c, ERR_NO_QUORUM);
	} else if (was_asked || t->routes.handover != NO_HANDOVER || view_master(t) == ROUTE_NONE) {
		client_error(c, "INPROG Failover already in progress");
	} else if (!has_successor(t)) {
		client_error(c, "NOGOODSLAVE No suitable replica to promote");
	} else {
		asked_ms = proxy.mono_ms;
		asked_term = t->routes.term[0];
		primary_order(ORDER_SENTINEL_FAILOVER, 0, 0);
		reply_ok(c);
	}
	audit_end(c);
}

/* The members keep their state on disk as it changes. */
static void run_flushconfig(struct client *c, const struct topology *t)
{
	(void)t;
	reply_ok(c);
}

static void answer_help(struct client *c, const struct topology *t);

static const struct subcommand {
	const char *name;
	bool takes_name, needs_primaries;
	void (*run)(struct client *c, const struct topology *t);
	const char *usage, *summary;
} subcommands[] = {
	{ "ckquorum", true, true, answer_ckquorum, "CKQUORUM <master-name>",
	  "    Check that this node hears failover-quorum members." },
	{ "failover", true, true, run_failover, "FAILOVER <master-name>",
	  "    Hand the role of primary over to another node." },
	{ "flushconfig", false, false, run_flushconfig, "FLUSHCONFIG",
	  "    Has no effect: there is no unsaved state." },
	{ "get-master-addr-by-name", true, true, answer_address,
	  "GET-MASTER-ADDR-BY-NAME <master-name>", "    Return the primary's host and port." },
	{ "get-primary-addr-by-name", true, true, answer_address,
	  "GET-PRIMARY-ADDR-BY-NAME <master-name>", "    The same." },
	{ "master", true, true, answer_master, "MASTER <master-name>",
	  "    Describe the primary." },
	{ "masters", false, true, answer_masters, "MASTERS", "    The same, as a list." },
	{ "myid", false, false, answer_myid, "MYID", "    Return the id of this Sentinel." },
	{ "pending-scripts", false, false, answer_empty, "PENDING-SCRIPTS",
	  "    Return an empty list: a node runs no scripts in a failover." },
	{ "primaries", false, true, answer_masters, "PRIMARIES", "    The same as MASTERS." },
	{ "primary", true, true, answer_master, "PRIMARY <master-name>",
	  "    The same as MASTER." },
	{ "replicas", true, true, answer_replicas, "REPLICAS <master-name>",
	  "    Describe the nodes that are not the primary." },
	{ "sentinels", true, true, answer_sentinels, "SENTINELS <master-name>",
	  "    Describe the other nodes that have a sentinel-port." },
	{ "slaves", true, true, answer_replicas, "SLAVES <master-name>",
	  "    The same as REPLICAS." },
	{ "help", false, false, answer_help, "HELP", "    Print this help." },
};
enum { SUBCOMMANDS = sizeof(subcommands) / sizeof(subcommands[0]) };

static void answer_help(struct client *c, const struct topology *t)
{
	struct buf *out = client_reply(c);
	(void)t;
	resp_write_array_head(out, 1 + 2 * SUBCOMMANDS);
	resp_write_simple(out, "SENTINEL <subcommand> [<arg> ...]. Subcommands are:");
	for (const struct subcommand *s = subcommands; s < subcommands + SUBCOMMANDS; s++) {
		resp_write_simple(out, s->usage);
		resp_write_simple(out, s->summary);
	}
	client_reply_end(c);
}

/* Answers SENTINEL CONFIG GET with those of Sentinel's parameters that have a counterpart. */
static void answer_config(struct client *c, uint32_t count, const struct arg *patterns)
{
	const struct settings *s = &proxy.settings;
	char port[16];
	snprintf(port, sizeof(port), "%d", s->cluster_announce_sentinel_port);
	const char *const parameters[][2] = {
		{ "resolve-hostnames", "yes" },
		{ "announce-hostnames",
		  s->cluster_preferred_endpoint_type == ENDPOINT_HOSTNAME ? "yes" : "no" },
		{ "announce-ip",
		  s->cluster_announce_ip[0] ? s->cluster_announce_ip : s->replica_announce_ip },
		{ "announce-port", port },
	};
	struct buf *out = client_reply(c);
	size_t at = out->len, found = 0;
	for (size_t i = 0; i < sizeof(parameters) / sizeof(parameters[0]); i++) {
		const char *name = parameters[i][0];
		const struct arg *p = patterns;
		while (p < patterns + count &&
		       !glob_match((const char *)p->ptr, p->len, name, strlen(name), true))
			p++;
		if (p == patterns + count)
			continue;
		resp_write_bulk_str(out, name);
		resp_write_bulk_str(out, parameters[i][1]);
		found++;
	}
	resp_insert_head(out, at, c->resp, '%', found);
	client_reply_end(c);
}

/* The view comes from the routes, so there is no outdated state to forget. */
static void answer_reset(struct client *c, const struct arg *pattern)
{
	int64_t count = 0;
	do {
		count += glob_match((const char *)pattern->ptr, pattern->len, view_name(),
				    strlen(view_name()), false);
	} while (view_next_name());
	reply_int(c, count);
}

static bool concerns_monitoring(const struct arg *word)
{
	static const char *const words[] = { "debug",   "info-cache", "is-master-down-by-addr",
					     "monitor", "remove",     "simulate-failure" };
	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (arg_is(word, words[i]))
			return true;
	}
	return false;
}

static void refuse_name(struct client *c, const struct subcommand *s)
{
	if (s->run != answer_address) {
		client_error(c, "ERR No such master with that name");
		return;
	}
	resp_write_nil_array(client_reply(c), c->resp);
	client_reply_end(c);
}

static void run(struct client *c, const struct subcommand *s, const struct topology *t)
{
	if (s->needs_primaries && !t->routes.has_primary)
		client_error(c, ERR_NO_PRIMARIES);
	else
		s->run(c, t);
}

static void run_for_name(struct client *c, const struct subcommand *s, const struct topology *t,
			 const struct arg *name)
{
	bool has_run = false;
	do {
		if (!has_run && arg_equals(name, view_name())) {
			run(c, s, t);
			has_run = true;
		}
	} while (view_next_name());
	if (!has_run)
		refuse_name(c, s);
}

void subcommands_run(struct client *c, uint32_t argc, const struct arg *argv)
{
	const struct topology *t = redirect_topology();
	const struct subcommand *s = subcommands;
	if (argc < 2) {
		client_error(c, "ERR wrong number of arguments for 'sentinel' command");
		return;
	}
	while (s < subcommands + SUBCOMMANDS && !arg_is(&argv[1], s->name))
		s++;
	if (argc > 3 && arg_is(&argv[1], "config") && arg_is(&argv[2], "get"))
		answer_config(c, argc - 3, argv + 3);
	else if (arg_is(&argv[1], "config") || arg_is(&argv[1], "set"))
		client_error(c, "ERR Settings such as down-after-milliseconds belong to the "
				"node; use CONFIG SET on its data port");
	else if (argc == 3 && arg_is(&argv[1], "reset"))
		answer_reset(c, &argv[2]);
	else if (arg_is(&argv[1], "reset"))
		client_error(c, "ERR wrong number of arguments for 'sentinel|reset' command");
	else if (concerns_monitoring(&argv[1]))
		client_error(c, "ERR not supported: the members of the cluster monitor each other; "
				"see 'bulkheadctl cluster status'");
	else if (s == subcommands + SUBCOMMANDS)
		client_errorf(c, "ERR unknown subcommand '%.*s'. Try SENTINEL HELP.",
			      ARG_ECHO(&argv[1]));
	else if (argc != 2u + s->takes_name)
		client_errorf(c, "ERR wrong number of arguments for 'sentinel|%s' command",
			      s->name);
	else if (s->takes_name)
		run_for_name(c, s, t, &argv[2]);
	else
		run(c, s, t);
}
