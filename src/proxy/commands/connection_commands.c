/* The connection itself: PING, ECHO, SELECT, QUIT, RESET. */

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "multi/transaction.h"
#include "pubsub/pubsub.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "routing/routing.h"
#include "session/session.h"

/* Sentinel and load balancers judge a server by PING alone, so it fails while writes do. Sentinel
 * takes LOADING and MASTERDOWN for signs of life, which rules those codes out. A cluster member
 * hands over by itself when it loses a shard, and keeps its clients for the other shards. */
static const char *ping_refusal(void)
{
	if (clockpage_save_refuses_writes(proxy.clock, &proxy.settings))
		return ERR_SAVE_FAILED;
	for (unsigned i = 0; i < proxy.shard_count && proxy.settings.appendonly; i++) {
		const char *refusal = exec_log_refusal(proxy.shards[i].page);
		if (refusal)
			return refusal;
	}
	if (proxy.clock->is_wal_stalled)
		return ERR_LOG_FULL;
	if (shards_outage() && !cluster_mode(&proxy.settings).is_member)
		return "WORKERLOST a shard is unavailable; see bulkheadctl health";
	return NULL;
}

void proxy_ping(struct client *c, uint32_t argc, const struct arg *argv)
{
	if (argc > 2) {
		client_error(c, "ERR wrong number of arguments for 'ping' command");
		return;
	}
	const bool is_probe = !c->is_sentinel && !pubsub_is_on(c) && !c->answering;
	const char *refusal = is_probe ? ping_refusal() : NULL;
	if (refusal) {
		client_error(c, refusal);
		return;
	}
	if (c->resp == 2 && pubsub_is_on(c)) {
		struct buf *out = client_reply(c);
		resp_write_array_head(out, 2);
		resp_write_bulk_str(out, "pong");
		resp_write_bulk(out, argc == 2 ? argv[1].ptr : NULL, argc == 2 ? argv[1].len : 0);
		client_reply_end(c);
		return;
	}
	if (argc == 2) {
		client_reply_arg(c, &argv[1]);
		return;
	}
	resp_write_simple(client_reply(c), "PONG");
	client_reply_end(c);
}

void proxy_echo(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	client_reply_arg(c, &argv[1]);
}

void proxy_select(struct client *c, uint32_t argc, const struct arg *argv)
{
	int64_t db;
	(void)argc;
	if (!arg_int(&argv[1], INT64_MIN, INT64_MAX, &db)) {
		client_error(c, "ERR value is not an integer or out of range");
	} else if (db < INT32_MIN || db > INT32_MAX) {
		client_error(c, "ERR value is out of range, value must between -2147483648 and "
				"2147483647");
	} else if (db < 0 || db >= proxy.settings.databases) {
		client_error(c, "ERR DB index is out of range");
	} else {
		c->db = (unsigned)db;
		reply_ok(c);
	}
}

void proxy_quit(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	client_end(c);
	reply_ok(c);
}

void proxy_reset(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	if (c->flags & CLIENT_MONITOR)
		monitor_detach(c);
	transaction_end(c);
	transaction_unwatch(c);
	pubsub_close(c);
	tracking_close(c);
	c->flags &= ~(uint32_t)(CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP | CLIENT_NO_EVICT |
				CLIENT_NO_TOUCH | CLIENT_READS_REPLICAS);
	c->db = 0;
	c->resp = 2;
	c->name[0] = 0;
	auth_reset(c);
	resp_write_simple(client_reply(c), "RESET");
	client_reply_end(c);
}

bool client_parse_timeout(struct client *c, const struct arg *arg, uint64_t now_ms, int64_t *ret_ms)
{
	if (!arg_int(arg, INT64_MIN, INT64_MAX, ret_ms))
		client_error(c, "ERR timeout is not an integer or out of range");
	else if (*ret_ms < 0)
		client_error(c, "ERR timeout is negative");
	else if (*ret_ms > INT64_MAX - (int64_t)now_ms)
		client_error(c, "ERR timeout is out of range");
	else
		return true;
	return false;
}

void proxy_wait(struct client *c, uint32_t argc, const struct arg *argv)
{
	int64_t replicas, timeout_ms;
	(void)argc;
	if (!arg_int(&argv[1], INT64_MIN, INT64_MAX, &replicas)) {
		client_error(c, "ERR value is not an integer or out of range");
		return;
	}
	if (!client_parse_timeout(c, &argv[2], proxy.now_ms, &timeout_ms))
		return;
	struct peer_wait *wait = peer_wait_create(c, replicas, false);
	if (c->capture || peer_wait_is_over(wait)) {
		if (peer_wait_error(wait) != NULL)
			client_error(c, peer_wait_error(wait));
		else
			reply_int(c, peer_wait_count(wait));
		peer_wait_destroy(wait);
		return;
	}
	blocked_begin_peers(pending_create(c, c->last_command, 1), wait, (uint64_t)timeout_ms);
}

static const char *waitaof_refusal(const struct arg *argv, int64_t *ret_local,
				   int64_t *ret_replicas)
{
	if (!arg_int(&argv[1], INT64_MIN, INT64_MAX, ret_local))
		return "ERR value is not an integer or out of range";
	if (*ret_local < 0 || *ret_local > 1)
		return "ERR value is out of range, value must between 0 and 1";
	if (!arg_int(&argv[2], 0, INT64_MAX, ret_replicas))
		return "ERR value is out of range, must be positive";
	return NULL;
}

void proxy_waitaof(struct client *c, uint32_t argc, const struct arg *argv)
{
	int64_t local, replicas, timeout_ms;
	struct saving saving;
	const char *refusal = waitaof_refusal(argv, &local, &replicas);
	(void)argc;
	if (refusal) {
		client_error(c, refusal);
		return;
	}
	if (!client_parse_timeout(c, &argv[3], proxy.now_ms, &timeout_ms))
		return;
	if (local > 0 && !proxy.settings.appendonly) {
		client_error(c, "ERR WAITAOF cannot be used when numlocal is set but appendonly is "
				"disabled.");
		return;
	}
	saving_begin(&saving, c, local > 0, replicas);
	if ((refusal = peer_wait_error(saving.peers)) != NULL) {
		client_error(c, refusal);
		saving_end(&saving);
		return;
	}
	if (c->capture || saving_is_over(&saving)) {
		saving_write(&saving, c, client_reply(c));
		saving_end(&saving);
		client_reply_end(c);
		return;
	}
	blocked_begin_saving(pending_create(c, c->last_command, 1), &saving, (uint64_t)timeout_ms);
}
