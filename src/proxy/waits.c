/* With each tick of the cron, the proxy looks at what every client waits for (ADR 266). A wait that
 * is shorter than a tick is seen with a probability that is proportional to its length, so the sums
 * are right on average, and no command pays for them.
 *
 * A client gets its replies in order, so its oldest request decides. The place of that request in
 * the ring of its shard tells how far it has come:
 *
 *                consumed                      applied                       tail
 *	answered   |   has run; the reply is held   |   is running or queued   |
 *
 * The workers' words are read without synchronization. A stale one only misplaces a sample.
 */
#include "waits.h"

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/log/mirror.h"
#include "holds.h"
#include "proxy.h"
#include "reply/reply.h"
#include "routing/blocked.h"
#include "routing/routing.h"
#include "search/search.h"
#include "session/session.h"

/* A worker that waits for room in its WAL buffer says so several times in a millisecond. */
enum { LOG_WAIT_MS = 10 };
enum { NO_SHARD = BH_SHARDS_MAX };

/* What the requests in one shard's ring wait for. */
struct ring_waits {
	uint64_t applied;
	struct client_cause held, queued;
	struct client_cause oldest; /* and so a client that needs room in the ring */
};

static struct client_cause plain(enum wait_cause cause)
{
	return (struct client_cause){ cause, NO_SHARD };
}

static struct client_cause why_queued(const struct shard_link *l)
{
	if (l->state != SHARD_UP)
		return plain(CAUSE_RESTART);
	if (l->page->stats.log_waited_ms + LOG_WAIT_MS > proxy.mono_ms)
		return plain(CAUSE_DISK);
	return (struct client_cause){ CAUSE_SHARD, (uint8_t)l->index };
}

static bool is_stuck(const struct shard_link *l)
{
	return l->state != SHARD_UP || shards_is_occupied(l->page);
}

/* `earlier_end` is where the shard's WAL ended at the previous sample. */
static struct client_cause why_held(const struct shard_link *l, uint64_t earlier_end)
{
	const struct log_words *log = &l->page->log;
	const struct cluster_mode mode = cluster_mode(&proxy.settings);
	if (is_stuck(l)) /* a worker publishes replies only between requests */
		return why_queued(l);
	if (!mode.holds_replies)
		return wal_kept_lsn(log) < earlier_end ? plain(CAUSE_DISK) : why_queued(l);
	if (!mode.replies_need_majority)
		return plain(CAUSE_DISK);
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		if (is_stuck(&proxy.shards[s])) /* a cut needs all shards */
			return why_queued(&proxy.shards[s]);
	}
	/* The disk syncs while the replicas do, so it is to blame only if it is far behind. */
	return plain(log->synced < earlier_end ? CAUSE_DISK : CAUSE_REPLICAS);
}

/* A request_choose_fn that chooses nothing. */
static bool note_request(const struct request_head *head, uint64_t position, void *arg)
{
	struct ring_waits *ring = arg;
	const struct client_cause why = position < ring->applied ? ring->held : ring->queued;
	const struct pending *p = pending_find(head->token);
	if (ring->oldest.cause == CAUSE_NONE)
		ring->oldest = why;
	if (p && p->client && p->client->first == p && why.cause > p->client->in_ring.cause)
		p->client->in_ring = why;
	return false;
}

/* Sets `in_ring` of the clients whose oldest request is in the ring. Returns ring_waits.oldest. */
static struct client_cause look_at_ring(struct shard_link *l)
{
	static uint64_t earlier_ends[BH_SHARDS_MAX];
	const uint64_t earlier_end = earlier_ends[l->index];
	earlier_ends[l->index] = l->page->log.end;
	if (l->in_flight == 0)
		return plain(l->state == SHARD_UP ? CAUSE_NONE : CAUSE_RESTART);
	struct ring_waits ring = { .held = why_held(l, earlier_end), .queued = why_queued(l) };
	ring.applied = shards_applied(l);
	if (l->writer.attached)
		request_writer_withdraw(&l->writer, note_request, &ring);
	return ring.oldest;
}

static struct client_cause why_unanswered(const struct client *c)
{
	const struct pending *p = c->first;
	if (p->blocked && (p->command == COMMAND_wait || p->command == COMMAND_waitaof))
		return plain(blocked_awaits_disk(p) ? CAUSE_DISK : CAUSE_REPLICAS);
	if (p->is_waiting || blocked_is_idle(c))
		return plain(CAUSE_NONE);
	if (c->in_ring.cause != CAUSE_NONE)
		return c->in_ring;
	if (p->shard_mask & shards_absent())
		return plain(CAUSE_RESTART);
	if (p->shard_mask & withheld_shards()) /* until some other shard has logged its part */
		return plain(CAUSE_SHARD);
	if (p->shard_mask != 0)
		return plain(CAUSE_PROXY); /* the reply is there */
	return plain(searches_is_awaited(c) ? CAUSE_SEARCH : CAUSE_OTHER);
}

static enum wait_cause why_on_hold(void)
{
	return hold_is_on(HOLD_FAILOVER) ? CAUSE_FAILOVER : CAUSE_PAUSE;
}

/* For a client without a request in flight. `rings` has ring_waits.oldest of each shard. */
static struct client_cause why_parked(const struct client *c, const struct client_cause *rings)
{
	if (c->waits_for == WAIT_FOR_TURN || blocked_has_waited(c))
		return plain(CAUSE_NONE); /* it has not read its replies, or it waits for data */
	if (c->waits_for == WAIT_FOR_EVICTION || c->waits_for == WAIT_FOR_SLAB)
		return plain(CAUSE_MEMORY);
	if (c->waits_for == WAIT_FOR_INDEXING || c->waits_for == WAIT_FOR_BARRIER)
		return plain(CAUSE_SEARCH);
	if (holds_stop(HELD_FOR_SHARDS | HELD_RINGS))
		return plain(why_on_hold());
	if (proxy.gossip != NULL && (c->waits_for == WAIT_FOR_REPLIES || shards_are_gated() ||
				     shards_catch_up() == MESH_SYNCING))
		return plain(CAUSE_FAILOVER);
	if (c->waits_for < proxy.shard_count && rings[c->waits_for].cause != CAUSE_NONE)
		return rings[c->waits_for];
	return plain(CAUSE_OTHER);
}

static struct client_cause why_waiting(const struct client *c, const struct client_cause *rings,
				       bool was_idle)
{
	if ((c->flags & (CLIENT_CLOSING | CLIENT_TAKES_RDB)) || c->user == &loader_user)
		return plain(CAUSE_NONE);
	if (c->first)
		return why_unanswered(c);
	if (c->wait == WAIT_PARKED)
		return why_parked(c, rings);
	if (c->wait == WAIT_PAUSED || (holds_stop(HELD_NEW) && c->in_at < c->in.len))
		return plain(why_on_hold());
	const bool is_unread = ev_is_pending(&c->reader) || !list_empty(&c->readable);
	return plain(is_unread && !was_idle ? CAUSE_PROXY : CAUSE_NONE);
}

void waits_sample(bool was_idle)
{
	static uint64_t sampled_ns;
	struct client_cause rings[BH_SHARDS_MAX];
	struct wait_stats *stats = &proxy.page->waits;
	const uint64_t elapsed_us = sampled_ns != 0 ? (proxy.mono_ns - sampled_ns) / 1000 : 0;
	sampled_ns = proxy.mono_ns;
	for (unsigned s = 0; s < proxy.shard_count; s++)
		rings[s] = look_at_ring(&proxy.shards[s]);
	list_each (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);
		const struct client_cause why = why_waiting(c, rings, was_idle);
		c->in_ring.cause = CAUSE_NONE;
		if (why.cause != CAUSE_NONE)
			stats->cause_us[why.cause] += elapsed_us;
		if (why.cause == CAUSE_SHARD && why.shard != NO_SHARD)
			stats->shard_us[why.shard] += elapsed_us;
	}
}
