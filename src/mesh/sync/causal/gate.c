/* Keeps clients out while the shards hold unverified writes, whose dependencies may be missing.
 * That happens after a recovery from files, and when more arrives than can wait for a cut.
 *
 * A write is verified once a reached cut covers it. Some writes are in no peer's consistent cut:
 * this node's unsent ones, and those of a peer whose own gate is closed. For these the node
 * broadcasts a cut request to all members, and waits until it has everything in their answers,
 * consistent or not.
 *
 * When neither way makes progress for consistency-wait, the gate is forced open and the writes stay
 * unverified.
 *
 * In strong mode the gate opens only at a cut: one of the primary, or that of the redo file
 * (sync/prefix/load.c). Nothing is merged outside a round there but that file.
 *
 * A shard that is being repaired (shard_repair.c) refuses clients by itself. The others are
 * *spared*: they serve for as long as their share of the peers' writes can be held back.
 *
 * Invariant: in state MESH_GATE_OPEN there are no unverified writes. Unless the gate was forced
 * open, writes are merged outside a round only after a round has closed it on their shard.
 */
#include "sync/causal/causal.h"

#include <inttypes.h>

#include "membership/membership.h"
#include "sync/sync.h"
#include "util/containers.h"
#include "util/util.h"

/* Returns the shards that are not lost, if some are and these are consistent; otherwise 0. */
static uint64_t find_spared(const struct mesh *m)
{
	const struct shardpage *first = NULL;
	uint64_t shards = 0;
	for (unsigned i = 0; i < m->self.shards && !partset_is_empty(&m->members.table.lost); i++) {
		const struct shardpage *page = m->channel[i].page;
		if (is_shard_lost(m, &m->channel[i]))
			continue;
		first = first != NULL ? first : page;
		if (shardpage_is_gated(page) || cut_precedes(page->cut, first->cut) ||
		    cut_precedes(first->cut, page->cut))
			return 0;
		shards |= 1ull << i;
	}
	return shards;
}

/* The next round closes the gate on all other shards. */
static void spare_only(struct mesh *m, uint64_t shards)
{
	struct gate *gate = &m->causal->gate;
	if ((gate->spared & ~shards) == 0)
		return;
	gate->spared &= shards;
	gate->is_closed = false;
	gate->progress_us = m->now.mono_us;
	if (gate->spared == 0)
		events_log(m, false, "clients of all shards wait until this node has caught up");
}

static void close_gate(struct mesh *m, const char *cause)
{
	struct gate *gate = &m->causal->gate;
	if (gate->state == MESH_GATE_CLOSED)
		return;
	gate->state = MESH_GATE_CLOSED;
	gate->progress_us = m->now.mono_us;
	gate->spared = find_spared(m);
	if (gate->spared != 0)
		return;
	events_log(m, false, "clients wait until this node is %s: %s",
		   m->consensus != NULL ? "consistent" : "causally consistent", cause);
}

static void add_unverified(struct mesh *m, unsigned p, const struct vector *v)
{
	struct gate *gate = &m->causal->gate;
	if (FAULT_BREAKS("causal.unverified"))
		return;
	vectors_join(&gate->unverified, p, v);
	gate->has_broadcast = false;
}

static bool has_new_recovery(const struct mesh *m, unsigned shard)
{
	const struct gate_words *words = &m->channel[shard].page->gate;
	uint64_t recoveries = load_acquire(&words->recoveries);
	return recoveries != load_acquire(&words->verified) &&
	       recoveries != m->causal->gate.recoveries[shard];
}

/* A closed gate may also be the work of an earlier gossip process, so any write may be
 * unverified. */
static void look_for_recoveries(struct mesh *m)
{
	struct gate *gate = &m->causal->gate;
	/* In strong mode a worker closes it when it has lost a part of its WAL. */
	bool looks = !gate->has_looked || (m->consensus != NULL && gate->state == MESH_GATE_OPEN);
	if (m->consensus != NULL && m->consensus->log.is_torn) {
		m->consensus->log.is_torn = false;
		close_gate(m, "its shards are not at the same cut");
	}
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct gate_words *words = &m->channel[i].page->gate;
		if (!has_new_recovery(m, i) && (!looks || !load_acquire(&words->is_closed)))
			continue;
		gate->recoveries[i] = load_acquire(&words->recoveries);
		gate->is_all_unverified = true;
		gate->has_broadcast = false;
		close_gate(m, "a shard was recovered from files, or did not finish catching up");
	}
	gate->has_looked = true;
	spare_only(m, find_spared(m));
}

bool gate_is_inconsistent(const struct mesh *m)
{
	bool is_inconsistent = m->causal->own.closes;
	for (unsigned i = 0; i < m->self.shards; i++)
		is_inconsistent |= has_new_recovery(m, i);
	return is_inconsistent;
}

void gate_note_round(struct mesh *m)
{
	struct gate *gate = &m->causal->gate;
	gate->is_closed = m->causal->own.closes;
	gate->has_unanswered_flush = false;
	for (unsigned p = 0; p < BH_PARTITIONS && gate->is_all_unverified; p++) {
		const struct vector *v = stored_get(&m->partition[p].applied);
		if (v->count > 0)
			add_unverified(m, p, v);
	}
	gate->is_all_unverified = false;
	if (!gate->is_verified)
		return;
	vectors_free(&gate->unverified);
	gate->is_verified = gate->has_broadcast = false;
	gate->state = MESH_GATE_OPEN;
	gate->spared = 0;
	events_log(m, false, "this node has caught up and serves clients");
}

static bool has_answered(const struct mesh *m, const struct peer_link *l)
{
	return m->causal->gate.has_broadcast && l->cuts->reached >= l->cuts->broadcast;
}

/* Returns true once all members have answered; after a timeout, all connected ones. */
static bool ask_all_members(struct mesh *m)
{
	struct gate *gate = &m->causal->gate;
	if (!gate->has_broadcast && m->now.mono_us >= gate->broadcast_us) {
		gate->has_broadcast = true;
		gate->broadcast_us = m->now.mono_us + TICK_US;
		for (unsigned i = 0; i < m->links; i++)
			m->link[i]->cuts->broadcast = ++m->link[i]->cuts->ask;
		wake_in(m, 0);
	}
	for (unsigned i = 0; i < m->links; i++) {
		if (!has_answered(m, m->link[i]))
			return false;
	}
	return gate->has_broadcast && (gate->state == MESH_GATE_FORCED || members_hash(m) != 0 ||
				       FAULT_BREAKS("causal.ask_all"));
}

static void time_out(struct mesh *m)
{
	struct gate *gate = &m->causal->gate;
	PARTSET_EACH (p, &m->repairing) {
		if (partset_is_empty(&m->paused) && !has_answered(m, m->partition[p].repair.source))
			gate->progress_us = m->now.mono_us;
	}
	if (spool_is_merging(m, m->spool.partition))
		gate->progress_us = m->now.mono_us;
	if (!gate_closes(m) || elapsed_us(m, gate->progress_us) <= m->consistency_wait_us)
		return;
	gate->state = MESH_GATE_FORCED;
	gate->spared = 0;
	gate->timeouts++;
	events_log(m, true,
		   "serving clients although this node may lack writes that its data depends on: "
		   "%s, and consistency-wait (%" PRIu64 " s) has passed",
		   partset_is_empty(&m->paused) ? "a peer is unreachable or stalled"
						: "merging is paused",
		   m->consistency_wait_us / (1000 * 1000));
}

static bool must_flush(const struct mesh *m)
{
	const struct causal *c = m->causal;
	if (m->held.bytes == 0 || c->pending.needs_reset || m->consensus != NULL)
		return false;
	if (pending_overflows(m))
		return true;
	if (c->gate.state == MESH_GATE_OPEN)
		return false;
	return c->gate.wants_flush || !partset_is_empty(&c->pending.states.used) ||
	       (c->gate.state == MESH_GATE_FORCED && !partset_is_empty(&m->paused));
}

/* Returns false if there is nothing to flush but the spared shards' items, and these can wait. */
static bool choose_flushed_shards(struct mesh *m)
{
	const struct causal *c = m->causal;
	uint64_t held = 0;
	for (uint64_t left = c->gate.spared; left != 0; left &= left - 1)
		held += m->held.items[__builtin_ctzll(left)].len;
	if (c->gate.wants_flush || held > c->pending.limit / 4 * 3)
		spare_only(m, 0);
	return c->gate.spared == 0 || held < m->held.bytes;
}

static void flush(struct mesh *m)
{
	struct gate *gate = &m->causal->gate;
	if (gate->state == MESH_GATE_OPEN && !partset_is_empty(&m->paused)) {
		m->causal->pending.needs_reset = true; /* they might be refused too */
		return;
	}
	if (gate->state == MESH_GATE_OPEN)
		close_gate(m, "more has arrived than it can hold back");
	if (gate->state == MESH_GATE_CLOSED && !gate->is_closed && !FAULT_BREAKS("causal.gate"))
		return;
	struct vectors writes = { 0 };
	pending_flush(m, gate->spared, &writes);
	PARTSET_EACH (p, &writes.used)
		add_unverified(m, p, stored_get(&writes.of[p]));
	vectors_free(&writes);
	gate->has_unanswered_flush = true;
	if (partset_is_empty(&m->paused))
		gate->progress_us = m->now.mono_us;
}

static bool is_covered_by_cuts(const struct mesh *m)
{
	const struct causal *c = m->causal;
	PARTSET_EACH (p, &c->gate.unverified.used) {
		if (!stored_includes(&m->held.safe.of[p], &c->gate.unverified.of[p]))
			return false;
	}
	return true;
}

void gate_step(struct mesh *m)
{
	struct causal *c = m->causal;
	struct gate *gate = &c->gate;
	look_for_recoveries(m);
	gate->is_verified = false;
	if (m->loading.wants_gate) {
		close_gate(m, "it loads the primary's data");
		spare_only(m, 0);
	}
	const bool flushes = must_flush(m) && choose_flushed_shards(m);
	if (flushes)
		flush(m);
	gate->wants_flush = false;
	if (gate->state == MESH_GATE_OPEN)
		return;
	/* Open the gate only after every write merged outside a round has been applied and a cut
	 * covers it. The opening round must merge all safe writes. */
	if (!flushes && !gate->is_all_unverified && !gate->has_unanswered_flush &&
	    !c->pending.needs_reset)
		gate->is_verified = m->consensus != NULL
					    ? log_can_complete(m)
					    : is_covered_by_cuts(m) || ask_all_members(m);
	gate->is_verified &= gate->spared == 0 || partset_is_empty(&c->pending.states.used);
	if (m->consensus == NULL)
		time_out(m);
	else if (gate_closes(m) && pending_is_ready(m)) /* the next round completes no cut */
		spare_only(m, 0);
}

bool gate_closes(const struct mesh *m)
{
	return m->causal->gate.state == MESH_GATE_CLOSED && !m->causal->gate.is_verified;
}

bool gate_wants_round(const struct mesh *m)
{
	const struct gate *gate = &m->causal->gate;
	return gate_closes(m) != gate->is_closed || gate->is_verified || gate->is_all_unverified ||
	       gate->has_unanswered_flush;
}

void causal_describe(const struct mesh *m, struct mesh_status *status)
{
	if (m->causal == NULL)
		return;
	status->gate = m->causal->gate.spared != 0 ? MESH_GATE_OPEN : m->causal->gate.state;
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (shardpage_is_gated(m->channel[i].page) && !is_shard_lost(m, &m->channel[i]))
			status->gate = MESH_GATE_CLOSED;
	}
	status->gate_timeouts = m->causal->gate.timeouts;
	status->pending_bytes = m->held.bytes;
}
