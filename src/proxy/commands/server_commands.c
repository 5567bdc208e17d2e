/* Small commands about the server: TIME, ROLE, DBSIZE, MONITOR. */

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "control/relay.h"
#include "redirect/redirect.h"
#include "pubsub/pubsub.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "session/session.h"

void proxy_time(struct client *c, uint32_t argc, const struct arg *argv)
{
	int64_t now = (int64_t)clock_real_us();
	struct buf *out = client_reply(c);
	(void)argc;
	(void)argv;
	resp_write_array_head(out, 2);
	resp_write_bulk_int(out, now / 1000000);
	resp_write_bulk_int(out, now % 1000000);
	client_reply_end(c);
}

static void write_master_role(struct buf *out)
{
	const struct feed_status feed = feed_status(feed_node());
	struct feed_replica r;
	size_t count = 0;
	resp_write_array_head(out, 3);
	resp_write_bulk_str(out, "master");
	resp_write_int(out, (int64_t)(feed.id != 0 ? feed.offset : proxy.clock->follower.offset));
	const size_t rows = out->len;
	for (unsigned at = 0; feed_next_replica(feed_node(), &at, &r);) {
		if (!feed_is_following(&r, &feed) || r.state != FEED_ONLINE)
			continue;
		resp_write_array_head(out, 3);
		resp_write_bulk_str(out, r.host);
		resp_write_bulk_int(out, r.port);
		resp_write_bulk_int(out, (int64_t)r.offset);
		count++;
	}
	resp_insert_head(out, rows, 2, '*', count);
}

void proxy_role(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf *out = client_reply(c);
	(void)argc;
	(void)argv;
	if (proxy.settings.replicaof[0]) {
		replicaof_write_role(out);
	} else if (proxy.gossip != NULL) {
		failover_write_role(c, out);
	} else {
		write_master_role(out);
	}
	primary_note_role_told(c);
	client_reply_end(c);
}

/* A direct read of all shards (store/reader.h). Returns false if the workers have to count. */
static bool count_keys(unsigned db, uint64_t *ret)
{
	uint64_t seq[BH_SHARDS_MAX];
	bool is_exact = !cluster_mode(&proxy.settings).holds_replies; /* keys may be unsynced */
	if (proxy.may_redirect || cluster_mode(&proxy.settings).replies_need_majority)
		return false; /* the counts in their pages include copies, or uncommitted keys */
	*ret = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		if (proxy.shards[s].state != SHARD_UP || shards_refusal(s))
			return false; /* its count may be partial, so the request waits or fails */
		is_exact =
			is_exact && arena_read_key_count(&proxy.shards[s].view, db, ret, &seq[s]);
	}
	for (unsigned s = 0; s < proxy.shard_count && is_exact; s++)
		is_exact = !shards_is_behind(s) &&
			   arena_read_is_unchanged(&proxy.shards[s].view, seq[s]);
	return is_exact;
}

void proxy_dbsize(struct client *c, uint32_t argc, const struct arg *argv)
{
	uint64_t keys;
	if (count_keys(c->db, &keys))
		reply_int(c, (int64_t)keys);
	else if (route(c, &command_table[COMMAND_shard_dbsize], argc, argv) == DISPATCH_PARK)
		client_park(c);
}

/* ---- MONITOR ---- */

static void monitor_done(const struct relay_result *r)
{
	if (r->client)
		monitor_begin(r->client);
	resp_write_ok(r->reply);
}

/* The others count the MONITOR clients again before this one is told that it is one, so it misses
 * nothing that runs after its reply. */
void proxy_monitor(struct client *c, uint32_t argc, const struct arg *argv)
{
	(void)argc;
	(void)argv;
	if (c->flags & CLIENT_MONITOR)
		return; /* Redis does not answer either */
	monitor_attach(c);
	relay_ask(c, RELAY_MONITORS, NULL, 0, monitor_done);
}
