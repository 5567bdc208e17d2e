/* Small commands about the server: TIME, ROLE, DBSIZE, MONITOR, SHUTDOWN. */
#include <stdio.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/resp/writer.h"
#include "commands.h"
#include "commands/replicaof_commands.h"
#include "control/outbox.h"
#include "control/relay.h"
#include "proxy.h"
#include "pubsub/monitor.h"
#include "reply/reply.h"
#include "report/figures.h"
#include "routing/route.h"
#include "routing/shards.h"
#include "session/loader.h"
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

void proxy_role(struct client *c, uint32_t argc, const struct arg *argv)
{
	struct buf *out = client_reply(c);
	(void)argc;
	(void)argv;
	if (proxy.settings.replicaof[0]) {
		replicaof_write_role(out);
	} else {
		resp_write_array_head(out, 3);
		resp_write_bulk_str(out, "master");
		resp_write_int(out, 0);
		resp_write_array_head(out, 0);
	}
	client_reply_end(c);
}

static bool must_ask_shards(void)
{
	bool is_behind = false;
	if (proxy.may_redirect)
		return true; /* the counts in their pages include copies */
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		if (proxy.shards[s].state != SHARD_UP || shards_refusal(s))
			return false;
		is_behind |= shards_is_behind(s);
	}
	return is_behind;
}

void proxy_dbsize(struct client *c, uint32_t argc, const struct arg *argv)
{
	if (!must_ask_shards())
		reply_int(c, (int64_t)stats_keys(c->db));
	else if (route(c, &command_table[COMMAND_shard_dbsize], argc, argv) == DISPATCH_PARK)
		client_park(c);
}

/* ---- MONITOR ---- */

static void monitor_done(const struct relay_result *r, int resp, struct buf *out)
{
	(void)resp;
	if (r->client)
		monitor_begin(r->client);
	resp_write_ok(out);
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

/* ---- SHUTDOWN ---- */

/* False: not the syntax of SHUTDOWN. */
static bool parse_shutdown(uint32_t argc, const struct arg *argv, uint32_t *flags, bool *abort_it)
{
	*flags = 0;
	*abort_it = false;
	for (uint32_t i = 1; i < argc; i++) {
		if (arg_is(&argv[i], "nosave"))
			*flags |= SHUTDOWN_NOSAVE;
		else if (arg_is(&argv[i], "save"))
			*flags |= SHUTDOWN_SAVE;
		else if (arg_is(&argv[i], "now"))
			*flags |= SHUTDOWN_NOW;
		else if (arg_is(&argv[i], "force"))
			*flags |= SHUTDOWN_FORCE;
		else if (arg_is(&argv[i], "abort"))
			*abort_it = true;
		else
			return false;
	}
	return !(*abort_it && argc > 2) &&
	       (*flags & (SHUTDOWN_SAVE | SHUTDOWN_NOSAVE)) != (SHUTDOWN_SAVE | SHUTDOWN_NOSAVE);
}

/* Without a WAL, a failed save must keep the server running, so it comes before the stop. */
static bool saves_first(uint32_t flags)
{
	return !proxy.settings.appendonly && !(flags & (SHUTDOWN_NOSAVE | SHUTDOWN_FORCE)) &&
	       !loader_is_active() &&
	       ((flags & SHUTDOWN_SAVE) || settings_has_save_points(proxy.settings.save));
}

/* With a WAL, everything is on disk after the stop unless the disk fails. */
static bool would_lose_data(uint32_t flags)
{
	if (!proxy.settings.appendonly || (flags & (SHUTDOWN_NOSAVE | SHUTDOWN_FORCE)))
		return false;
	if (proxy.clock->escrow.is_missing) {
		log_warn("SHUTDOWN refused: the WALs need an escrow file, which cannot be written");
		return true;
	}
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		const struct log_words *log = &proxy.shards[i].page->log;
		uint32_t base = atomic_load_explicit(&log->base, memory_order_acquire);
		uint32_t error = atomic_load_explicit(&log->error, memory_order_acquire);
		if (error == 0 && base == LOG_BASE_COUNTS)
			continue;
		log_warn("SHUTDOWN refused: the WAL of shard %u %s", i,
			 error != 0 ? "cannot be written" : "has no complete first checkpoint yet");
		return true;
	}
	return false;
}

bool shutdown_request(uint32_t flags)
{
	const struct control_request request = { .flags = flags };
	return outbox_send(CONTROL_SHUTDOWN, &request, sizeof(request), NULL, 0);
}

void proxy_shutdown(struct client *c, uint32_t argc, const struct arg *argv)
{
	uint32_t flags;
	bool abort_it;
	if (!parse_shutdown(argc, argv, &flags, &abort_it)) {
		client_error(c, "ERR syntax error");
	} else if (abort_it) {
		client_error(c, "ERR No shutdown in progress.");
	} else if (saves_first(flags)) {
		log_info("SHUTDOWN by client %llu at %s: saving first", (unsigned long long)c->id,
			 c->peer);
		save_then_shut_down(c, flags);
	} else if (would_lose_data(flags) || !shutdown_request(flags)) {
		client_error(c, ERR_SHUTDOWN);
	} else {
		log_info("SHUTDOWN by client %llu at %s", (unsigned long long)c->id, c->peer);
		c->flags |= CLIENT_BLOCKED; /* its answer is that the connection ends */
	}
}
