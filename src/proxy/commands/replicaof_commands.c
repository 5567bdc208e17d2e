#include "commands/commands.h"

#include <stdio.h>

#include "bulkhead/base/num.h"
#include "bulkhead/base/replicaof.h"
#include "bulkhead/ipc/follower.h"
#include "bulkhead/resp/writer.h"
#include "control/relay.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "routing/routing.h"
#include "session/session.h"

static const char *refuse_write(struct client *c, const struct command *cmd, uint32_t argc,
				const struct arg *argv)
{
	(void)argc;
	(void)argv;
	if (!replicaof_is_read_only(c) || !(cmd->flags & CMD_WRITE))
		return NULL;
	return "UNBLOCKED force unblock from blocking operation, instance state changed "
	       "(master -> replica?)";
}

void replicaof_unblock_writers(void)
{
	if (!proxy.settings.replicaof[0] || !proxy.is_going)
		return;
	list_each_safe (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);

		if (c->wait == WAIT_DATA)
			blocked_judge(c, refuse_write);
	}
}

void replicaof_write_role(struct buf *out)
{
	const struct node_follower *n = &proxy.clock->follower;
	const uint32_t state = n->state;
	struct master_address master;

	(void)replicaof_parse(proxy.settings.replicaof, &master);
	resp_write_array_head(out, 5);
	resp_write_bulk_str(out, "slave");
	resp_write_bulk_str(out, master.host);
	resp_write_int(out, master.port);
	resp_write_bulk_str(out, follower_state_name(state));
	resp_write_int(out, state == FOLLOWER_CONNECTED ? (int64_t)n->offset : -1);
}

void replicaof_answer_synced(struct client *c, bool is_now)
{
	static struct saving mark = { .written_shards = UINT64_MAX };
	int64_t answer = FOLLOWER_NO_WAL;

	if (is_now)
		saving_mark(&mark);
	if (proxy.settings.appendonly)
		answer = saving_is_done(&mark) ? FOLLOWER_SYNCED : FOLLOWER_UNSYNCED;
	for (unsigned i = 0; i < proxy.shard_count && answer == FOLLOWER_UNSYNCED; i++) {
		if (proxy.shards[i].page->log.error != 0)
			answer = FOLLOWER_WAL_FAILS;
	}
	reply_int(c, answer);
}

/* False if an error was answered. */
static bool set_master(struct client *c, const struct arg *host, const struct arg *port,
		       struct settings *next)
{
	char reason[SETTINGS_REASON_MAX];
	int64_t number;

	if (!num_parse_i64((const char *)port->ptr, port->len, &number) || number < 1 ||
	    number > UINT16_MAX) {
		client_error(c, "ERR Invalid master port");
		return false;
	}
	if (host->len >= sizeof(((struct master_address *)NULL)->host) ||
	    memchr(host->ptr, '\0', host->len)) {
		client_error(c, "ERR Invalid master host");
		return false;
	}
	snprintf(next->replicaof, sizeof(next->replicaof), "%.*s %d", (int)host->len,
		 (const char *)host->ptr, (int)number);
	if (settings_check(&proxy.settings, next, reason) < 0)
		return true;
	client_errorf(c, "ERR REPLICAOF failed: %s", reason);
	return false;
}

/* It changes the setting replicaof, so CONFIG REWRITE saves it and it survives a crash. */
void proxy_replicaof(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct settings next = proxy.settings;
	bool is_no_one = arg_is(&argv[1], "no") && arg_is(&argv[2], "one");
	struct buf change = { 0 };

	(void)argc;
	next.replicaof[0] = '\0';
	if (is_no_one && !proxy.settings.replicaof[0] && proxy.clock->follower.is_partial) {
		buf_append_str(&change, "replicaof = \n");
		relay_request(c, CONTROL_SETTINGS_SET, change.data, change.len);
	} else if (is_no_one && primary_roles() != NULL && primary_roles()->primary[0] != 0) {
		client_error(c, "ERR the cluster chooses its primary; to make it this node, run "
				"'bulkheadctl cluster failover --to ID'");
	} else if (is_no_one || set_master(c, &argv[1], &argv[2], &next)) {
		settings_encode_changes(&proxy.settings, &next, &change);
		if (change.len > 0) {
			relay_request(c, CONTROL_SETTINGS_SET, change.data, change.len);
		} else {
			resp_write_simple(client_reply(c),
					  is_no_one ? "OK"
						    : "OK Already connected to specified master");
			client_reply_end(c);
		}
	}
	settings_wipe(&next);
	buf_free(&change);
}

void proxy_slaveof(struct client *c, uint32_t argc, const struct arg *argv)
{
	proxy_replicaof(c, argc, argv);
}
