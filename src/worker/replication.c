#include "replication.h"

#include <errno.h>
#include <inttypes.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/crdt/delta.h"
#include "bulkhead/crdt/replica.h"
#include "bulkhead/mesh/clock_check.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/net/loop.h"
#include "bulkhead/search/schema/definition.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/gate.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/tx.h"
#include "worker-local.h"
#include "memory/memory.h"
#include "request/request.h"
#include "wal/log-local.h"
#include "wal/wal.h"

enum {
	CONVERT_POLL_MS = 10, /* between two reads of the control socket */
	READ_BYTES = 128 << 10,
	KEEP_BYTES = 1 << 20, /* of an empty buffer */
	UNSENT_MAX = 1 << 20, /* no request is handled while more than this waits for gossip */
	/* Several peers write as fast as this node's clients, so they get the longer turn. */
	CHANNEL_TURN_NS = 2 * WORKER_TURN_NS,
};

/* ---- start ---- */

static _Noreturn void abandon_conversion(const struct worker *w, const char *why)
{
	fatal(EX_CONFIG,
	      "shard %u: cannot convert the data for replication: %s. No data is lost: remove the "
	      "cause and start again, or start without node-id",
	      w->index, why);
}

static void rest_between_steps(struct worker *w)
{
	crashpage_beat(w->crash);
	while (lazyfree_step(&w->shard, 0))
		crashpage_beat(w->crash);
	log_turn(w);
}

static enum refusal pause_conversion(void *context)
{
	struct worker *w = context;
	rest_between_steps(w);
	if (log_words_refusal(&w->page->log) != 0)
		return REFUSAL_DISK;
	return memory_allows(&w->shard, 0) ? REFUSAL_NONE : REFUSAL_MEMORY;
}

/* Returns true if more is left. */
static bool convert_step(struct worker *w)
{
	bool has_more;
	const enum refusal refusal = replica_convert(w->replication.replica, &has_more);
	if (refusal != REFUSAL_NONE)
		abandon_conversion(w, refusal_text(refusal));
	rest_between_steps(w);
	if (!(replicated_membership(&w->shard) & MEMBERSHIP_CONVERTED) &&
	    !budget_data_fits(w, w->settings.node_memory))
		abandon_conversion(w, "with its metadata it does not fit into node-memory");
	return has_more;
}

/* Peers must not get converted data that a power failure could take back: a second conversion
 * would give the same list elements new dots, and they would add up. */
static void convert(struct worker *w)
{
	const uint64_t begun_ms = clock_mono_ms(), keys = shardpage_sum(w->page, w->page->keys);
	if (keys > 0)
		log_info("shard %u: converting %" PRIu64 " keys for replication", w->index, keys);
	for (uint64_t polled_ms = begun_ms; convert_step(w);) {
		if (clock_mono_ms() - polled_ms < CONVERT_POLL_MS)
			continue;
		polled_ms = clock_mono_ms();
		w->hooks.read_control_while_loading(w); /* brings the next WAL file */
		if (w->is_stopping)
			w->hooks.stop(w);
	}
	if (!(replicated_membership(&w->shard) & MEMBERSHIP_HAD_DATA))
		return;
	log_await(w->log, log_is_synced);
	log_info("shard %u: converted the standalone data for replication in %" PRIu64 " ms",
		 w->index, clock_mono_ms() - begun_ms);
}

/* A new epoch begins at the present time, and stamps never go back: with a clock that is a day
 * ahead, peers would delay this node's writes for a day after its correction. So after a long pause
 * in its stamps, a shard waits for gossip to compare the clock with the peers' (ADR 167). */
static void await_clock_check(struct worker *w)
{
	enum { GOSSIP_START_MS = 5000, POLL_NS = 10 * 1000 * 1000 };
	const uint64_t begun_ms = clock_mono_ms();
	bool has_warned = false;
	while (clock_real_ms() > tx_stamp_ms(w->page->hlc) + CLOCK_UNCHECKED_MS) {
		const bool is_ahead = w->gossip->clock_check == CLOCK_CHECK_AHEAD;
		if (w->gossip->clock_check == CLOCK_CHECK_PASSED ||
		    (!is_ahead && !has_warned && clock_mono_ms() > begun_ms + GOSSIP_START_MS))
			return;
		if (is_ahead && !has_warned)
			log_warn(CLOCK_AHEAD_TEXT "; " CLOCK_AHEAD_ADVICE);
		has_warned |= is_ahead;
		w->hooks.read_control_while_loading(w);
		if (w->is_stopping) {
			crashpage_set_phase(w->crash, CRASH_PHASE_DONE);
			_exit(EX_OK);
		}
		nanosleep(&(struct timespec){ .tv_nsec = POLL_NS }, NULL);
	}
}

void replication_start(struct worker *w)
{
	const struct settings *s = &w->settings;
	unsigned membership = replicated_membership(&w->shard);
	if (!cluster_mode(s).is_member && membership != 0)
		fatal(EX_CONFIG,
		      "shard %u: the data belongs to node %u of a cluster, and node-id is not set; "
		      "set it (peers may be empty), or export the data and import it into a "
		      "new directory. An unfinished conversion is undone by a stop and a start",
		      w->index, w->shard.arena->root->member.node_id);
	if (!cluster_mode(s).is_member || w->replication.replica != NULL)
		return;
	for (unsigned db = BH_MEMBER_DBS; db < shardpage_dbs(w->page); db++) {
		/* The supervisor has no mark of them in a directory that was restored. */
		if (w->page->keys[db] != 0)
			fatal(EX_CONFIG,
			      "shard %u: database %u has keys, and a cluster replicates only %d "
			      "databases",
			      w->index, db, BH_MEMBER_DBS);
	}
	BH_ASSERT(w->log != NULL);
	uint64_t backlog = s->peer_backlog_size / w->shards;
	const struct replica_config config = {
		.node_id = (unsigned)s->node_id,
		.shards = w->shards,
		.backlog_bytes =
			backlog < SHARDPAGE_BACKLOG_BYTES ? backlog : SHARDPAGE_BACKLOG_BYTES,
		.may_grow_backlog = true,
		.expire_hold_ms = (uint64_t)s->peer_expire_hold * 1000,
		.host = causal_host(w),
		.mono_ms = clock_mono_ms,
		.unite_schemas = schema_unite,
		.pause_conversion = pause_conversion,
		.context = w,
		.has_lost_writes = w->page->has_lost_writes,
		.is_strong = cluster_mode(s).has_consensus,
		.has_gate = cluster_mode(s).has_rounds,
	};
	if (membership != 0 && w->page->hlc != 0 &&
	    w->shard.arena->root->member.epoch_start_ms == 0)
		await_clock_check(w);
	w->shard.now_ms = clock_real_ms();
	w->replication.replica = replica_create(&w->shard, &config);
	w->page->has_lost_writes = false;
	w->hold.is_on = cluster_mode(s).replies_need_majority;
	causal_announce(w);
	if (!(membership & MEMBERSHIP_CONVERTED))
		convert(w);
}

/* ---- the socket ---- */

static void disconnect(struct worker *w)
{
	struct replication *r = &w->replication;
	if (r->is_connected) {
		loop_unwatch(&r->channel);
		close(r->channel.fd);
	}
	r->is_connected = false;
	r->sent = 0;
	buf_free(&r->in);
	buf_free(&r->out);
	if (r->replica != NULL)
		replica_connect(r->replica);
}

static bool is_congested(const struct replication *r)
{
	return r->out.len > UNSENT_MAX;
}

void replication_send(struct worker *w)
{
	struct replication *r = &w->replication;
	if (r->out.len == 0)
		return;
	ssize_t n = write(r->channel.fd, r->out.data + r->sent, r->out.len - r->sent);
	if (n < 0 && errno != EAGAIN && errno != EINTR) {
		disconnect(w);
		return;
	}
	r->sent += n > 0 ? (size_t)n : 0;
	if (r->sent == r->out.len) {
		buf_drain(&r->out, r->sent, KEEP_BYTES);
		r->sent = 0;
	}
	int events = (is_congested(r) ? 0 : EV_READ) | (r->out.len > 0 ? EV_WRITE : 0);
	if (events != (r->channel.events & (EV_READ | EV_WRITE))) {
		ev_io_stop(w->loop, &r->channel);
		ev_io_set(&r->channel, r->channel.fd, events);
		ev_io_start(w->loop, &r->channel);
	}
}

/* A replica with its primary's limits must have room for its primary's data. That matters more than
 * its backlog, which spares a third node a state sync only if the primary fails. */
static void give_up_backlog(struct worker *w)
{
	const unsigned end = partition_first(w->index + 1, w->shards);
	for (unsigned p = partition_first(w->index, w->shards); p < end; p++) {
		if (!shard_is_fenced(&w->shard, p))
			return;
	}
	if (!cluster_mode(&w->settings).has_consensus)
		backlog_drop(&w->shard, w->page->replica.committed);
}

/* Merges may exceed maxmemory, which evicts or refuses clients; they wait at the hard limits. */
static enum refusal pressure(struct worker *w, uint64_t bytes)
{
	(void)upkeep_make_room(w);
	if (log_words_refusal(&w->page->log) != 0)
		return REFUSAL_DISK;
	if (w->is_full || !memory_allows(&w->shard, bytes)) {
		give_up_backlog(w);
		return REFUSAL_MEMORY;
	}
	return arena_has_room(&w->shard, upkeep_arena_reserve(w)) ? REFUSAL_NONE : REFUSAL_MEMORY;
}

/* Handles the whole requests that were read. Returns false if one is malformed. */
static bool serve_requests(struct worker *w)
{
	struct replication *r = &w->replication;
	const bool was_merging = gate_has(w->page, GATE_MERGING);
	size_t at = 0;
	for (uint32_t len; r->in.len - at >= sizeof(len) && !is_congested(r);) {
		memcpy(&len, r->in.data + at, sizeof(len));
		if (len > WORKER_MESSAGE_MAX)
			return false;
		if (len > r->in.len - at - sizeof(len))
			break;
		const struct slice message = { (const uint8_t *)r->in.data + at + sizeof(len),
					       len };
		at += sizeof(len) + len;
		r->has_gossip_ticked |= len > 0 && message.ptr[0] == WORKER_WATERMARKS;
		if (len > 0 && message.ptr[0] == WORKER_CLOSE_WAL) {
			log_hurry(w);
			log_leave_file(w);
		}
		if (len > 0 && message.ptr[0] == WORKER_SYNC_WAL)
			log_sync_for_client(w);
		if (len > 0 && message.ptr[0] == WORKER_TERM)
			ownership_refresh();
		serve_look_around(w);
		crashpage_beat(w->crash);
		if (!replica_serve(r->replica, message, pressure(w, len), &r->out))
			return false;
	}
	buf_drain(&r->in, at, KEEP_BYTES);
	if (was_merging && !gate_has(w->page, GATE_MERGING) && w->log != NULL)
		log_hurry(w); /* the next partition waits for the spool until this one is durable */
	causal_announce(w);
	upkeep_publish_memory(w);
	return true;
}

/* Returns true if more may be waiting in the socket. */
static bool receive(struct worker *w)
{
	struct replication *r = &w->replication;
	/* The messages of a comparison can have an element of any size. */
	if (spill_is_due(r->in.len) && (r->in.data[sizeof(uint32_t)] == WORKER_DIFF_STEP ||
					r->in.data[sizeof(uint32_t)] == WORKER_DIFF_QUERY))
		(void)spill_reserve(&r->in, READ_BYTES);
	buf_reserve(&r->in, READ_BYTES);
	ssize_t n = read(r->channel.fd, r->in.data + r->in.len, READ_BYTES);
	if (n > 0)
		r->in.len += (size_t)n;
	else if (n == 0 || (errno != EAGAIN && errno != EINTR))
		disconnect(w);
	return n == READ_BYTES;
}

static void on_channel(struct ev_loop *loop, struct ev_io *io, int events)
{
	struct worker *w = io->data;
	struct replication *r = &w->replication;
	uint64_t until_ns = clock_mono_ns() + CHANNEL_TURN_NS;
	(void)loop;
	(void)events;
	if (w->running != NULL)
		return; /* a slow script polls the loop for signals; the event comes again */
	replication_send(w);
	for (bool more = true; more && r->is_connected && !is_congested(r);) {
		const uint64_t tail = w->page->search.tail;
		more = receive(w);
		if (!serve_requests(w)) {
			log_error("shard %u: malformed message from gossip; restart gossip",
				  w->index);
			disconnect(w);
		}
		/* Requests that congestion left in the buffer raise no further event. */
		const bool was_congested = is_congested(r);
		replication_send(w);
		more = was_congested ||
		       (!peer_throttle_pause(w, tail) && more && clock_mono_ns() < until_ns);
	}
	if (r->has_gossip_ticked && ev_is_active(&w->ticker.timer))
		ticker_follow(&w->ticker);
	r->has_gossip_ticked = false;
}

void replication_connect(struct worker *w, int fd)
{
	struct replication *r = &w->replication;
	disconnect(w);
	r->is_connected = true;
	ev_io_init(&r->channel, on_channel, fd, EV_READ);
	r->channel.data = w;
	ev_io_start(w->loop, &r->channel);
}

void replication_flush(struct worker *w)
{
	struct replication *r = &w->replication;
	if (r->replica == NULL)
		return;
	bool is_sending = r->out.len > 0;
	replica_flush(r->replica, &r->out);
	if (!is_sending)
		replication_send(w);
}

bool replication_maintain(struct worker *w)
{
	struct replication *r = &w->replication;
	if (r->replica == NULL)
		return false;
	r->needs_maintenance =
		r->needs_maintenance && !w->is_paused && replica_maintain(r->replica);
	replication_flush(w);
	return r->needs_maintenance;
}
