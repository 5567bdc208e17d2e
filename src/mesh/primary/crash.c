/* Lets a primary hand over while one of its shards recovers from a crash (ADR 125).
 *
 * That shard answers no poll, so its page takes the place of the answer. The shard is fenced if it
 * is still recovering after the routes were published: its worker clears the word first, and then
 * reads the routes. Its last writes are in its backlog, which outlives the crash.
 *
 * Invariant: a shard counts as stopped or abandoned only while its channel is not ready.
 */
#include "primary/primary.h"

#include "sync/causal/causal.h"

/* A shard of this size is back in about the time that clients need to find another primary. Its
 * WAL may be long or its disk slow, though, so the wait is limited. */
enum { SMALL_SHARD_BYTES = 8 << 20, SMALL_SHARD_US = 250 * 1000 };

static void watch(struct mesh *m, struct worker_channel *channel)
{
	const struct shardpage *page = channel->page;
	struct channel_crash *crash = &channel->crash;
	if (channel->is_ready) {
		*crash = (struct channel_crash){ 0 };
		return;
	}
	crash->is_stopped = atomic_load(&page->is_recovering) != 0;
	crash->backlog_end = __atomic_load_n(&page->replica.end, __ATOMIC_ACQUIRE);
	if (crash->is_stopped && crash->due_us == 0) {
		const uint64_t bytes =
			__atomic_load_n(&page->stats.used_memory_dataset, __ATOMIC_RELAXED);
		crash->due_us = m->now.mono_us + (bytes <= SMALL_SHARD_BYTES ? SMALL_SHARD_US : 0);
	}
}

static void set_abandoned(struct mesh *m, uint64_t shards)
{
	m->routing.is_current &= shards == m->crashes.abandoned_shards;
	m->crashes.abandoned_shards = shards;
}

static uint64_t crashed_shards(const struct mesh *m)
{
	uint64_t shards = 0;
	for (unsigned i = 0; i < m->self.shards; i++)
		shards |= (uint64_t)(m->channel[i].crash.due_us != 0) << i;
	return shards;
}

void crash_step(struct mesh *m)
{
	bool is_due = false;
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct channel_crash *crash = &m->channel[i].crash;
		watch(m, &m->channel[i]);
		is_due |= m->primary.is_on && crash->due_us != 0 && m->now.mono_us >= crash->due_us;
	}
	m->primary.is_due |= is_due != m->crashes.is_due;
	m->crashes.is_due = is_due;
	if (m->crashes.abandoned_shards != 0)
		set_abandoned(m, m->crashes.abandoned_shards & crashed_shards(m));
}

bool crash_knows_writes(const struct worker_channel *channel)
{
	const struct channel_crash *crash = &channel->crash;
	return crash->due_us == 0 || FAULT_BREAKS("crash.backlog") ||
	       (crash->is_stopped && channel->has_reported &&
		channel->scanned >= crash->backlog_end);
}

/* Returns true if no shard writes any more, and gossip has seen all that they wrote. */
static bool is_quiescent(const struct mesh *m)
{
	const struct primary *pr = &m->primary;
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (!crash_knows_writes(&m->channel[i]))
			return false;
	}
	return pr->handover.stage == HANDOVER_FENCED && partset_is_empty(&pr->writable) &&
	       partset_is_empty(&pr->unfenced);
}

void crash_hand_over(struct mesh *m)
{
	if (!m->crashes.is_due)
		return;
	set_abandoned(m, crashed_shards(m));
	if (m->causal != NULL && m->consensus == NULL && !m->crashes.has_final_cut &&
	    is_quiescent(m))
		m->crashes.has_final_cut = causal_send_final_cut(m);
	wake_in(m, BATCH_US); /* a recovering worker cannot wake gossip */
}
