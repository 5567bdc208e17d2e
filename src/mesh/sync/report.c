/* Exchanges vectors and clocks, and derives the watermarks of WORKER_WATERMARKS from them.
 *
 * The received watermark of a peer is the clock of its last report whose vectors have been applied
 * here.
 *
 * The stable watermark also has to rule out a write that its origin lost and that is still in some
 * buffer. A report therefore names the membership hash under which its worker was polled. If all
 * reports name the same one, every buffer that was filled under another identity has been discarded
 * with its link, or drained ahead of the poll. What is in a buffer now is from a member that has
 * lost nothing since, so the first member to hold the write has reported it.
 *
 * Invariant: a link is `behind` only in partitions that this node wants, and only while the worker
 * has not applied the target.
 */
#include "sync/sync.h"

#include <stdio.h>

#include "membership/membership.h"
#include "state/lookup.h"
#include "sync/causal/causal.h"
#include "transport/transport.h"
#include "util/containers.h"
#include "util/util.h"

enum activity { ACTIVITY_RUNNING, ACTIVITY_STALLED, ACTIVITY_LOADING, ACTIVITY_UNSYNCED };

bool report_is_unsynced(const struct mesh *m, const struct cursor *c)
{
	return c->blocked_us != 0 && c->awaits_disk &&
	       elapsed_us(m, c->blocked_us) > stall_limit_us(m);
}

static bool is_stalled(const struct mesh *m, const struct worker_channel *channel,
		       const struct cursor *c)
{
	return !channel->is_ready || is_shard_lost(m, channel) || causal_is_stalled(m) ||
	       (channel->is_polling && elapsed_us(m, channel->polled_us) > STALL_US) ||
	       (channel->dump.stage != DUMP_NONE &&
		elapsed_us(m, channel->dump.since_us) > STALL_US) ||
	       (c->blocked_us != 0 && elapsed_us(m, c->blocked_us) > stall_limit_us(m));
}

static enum activity activity_of(const struct mesh *m, const struct worker_channel *channel,
				 const struct cursor *c)
{
	if (!is_stalled(m, channel, c))
		return ACTIVITY_RUNNING;
	if (report_is_unsynced(m, c))
		return ACTIVITY_UNSYNCED;
	/* mesh_note_loading() advances this time; afterwards the worker has to connect. */
	return elapsed_us(m, m->catch_up.began_us) < PEER_DOWN_US ? ACTIVITY_LOADING
								  : ACTIVITY_STALLED;
}

static void note_pause(struct mesh *m, struct peer_link *l, unsigned node_id, enum refusal refusal)
{
	if (refusal == REFUSAL_NONE)
		return;
	char cause[MESH_ERROR_SIZE];
	snprintf(cause, sizeof(cause), "node %u cannot merge writes: %s", node_id,
		 refusal_text(refusal));
	events_set_error(m, &l->peer->error, l->stream, cause);
}

void report_send(struct mesh *m, struct peer_link *l)
{
	if (!link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	enum refusal refusal = repair_refusal(m, l);
	note_pause(m, l, m->self.node_id, refusal);
	if (refusal == REFUSAL_NONE && l->report.refusal == REFUSAL_NONE)
		l->report.paused_us = 0;
	else if (l->report.paused_us == 0)
		l->report.paused_us = m->now.mono_us;
	struct buf *out = link_out(l);
	size_t begin = peer_begin(out, PEER_REPORT);
	wire_put_u64(out, m->now.wall_ms);
	wire_put_u8(out, refusal);
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct worker_channel *channel = &m->channel[i];
		const struct cursor *c = &l->push.cursor[i];
		bool is_current = c->position >= channel->committed && l->push.unsent.len == 0;
		/* An answer from before the clock was set back may promise too much (ADR 167). */
		const uint64_t clock_ms =
			num_min(channel->clock_ms, m->now.wall_ms + CLOCK_SKEW_MAX_MS);
		wire_put_u8(out, activity_of(m, channel, c));
		wire_put_u64(out, clock_ms);
		wire_put_u64(out,
			     is_current ? num_max(clock_ms + 1, m->now.wall_ms) : c->pushed_ms);
		wire_put_u64(out, channel->membership_hash);
	}
	/* A node that was empty and is torn has nothing for which an election should wait. */
	if (!m->members.table.was_empty) {
		PARTSET_EACH (p, &l->report.changed) {
			wire_put_u8(out, p);
			wire_put_vector(out, stored_get(&m->partition[p].applied));
		}
		l->report.changed = (struct partset){ 0 };
	}
	wire_end_section(out, begin);
}

/* Makes the latest report the target, unless it has been reached too. */
static void retarget(const struct mesh *m, struct peer_link *l, unsigned p, uint64_t received_ms)
{
	if (!partset_has(&m->ownership.wants, p) || !takes_writes_from(m, l) ||
	    stored_includes(&m->partition[p].applied, &l->report.latest[p])) {
		partset_remove(&l->report.behind, p);
		return;
	}
	struct target *target = &l->report.target[p];
	stored_set(&target->vector, peer_latest(l, p));
	target->clock_ms = report_shard(l, p)->clock_ms;
	target->since_us = m->now.mono_us;
	target->received_ms = received_ms;
	partset_add(&l->report.behind, p);
}

void report_restart(const struct mesh *m, struct peer_link *l, unsigned p)
{
	partset_remove(&l->report.behind, p);
	repair_note_reached(l, p);
	retarget(m, l, p, 0);
}

/* A write that has moved between peers may be in neither's last report. */
static void await_later_reports(const struct mesh *m, struct worker_channel *channel)
{
	channel->blind_until_ms = m->now.wall_ms + 2 * CLOCK_SKEW_MAX_MS;
}

static uint64_t cluster_clock_ms(const struct mesh *m, bool has_peers)
{
	uint64_t clock_ms = has_peers ? 0 : m->now.wall_ms;
	for (unsigned i = 0; i < m->links; i++)
		clock_ms = num_max(clock_ms, m->link[i]->report.last_ms);
	return clock_ms;
}

static uint64_t latest_lost_stamp(const struct mesh *m, const struct worker_channel *channel)
{
	uint64_t latest = 0;
	PARTSET_RANGE (p, &m->ownership.wants, channel->first, channel->end) {
		const struct mesh_partition *part = &m->partition[p];
		if (part->own_reported > num_max(latest, part->own_last))
			latest = part->own_reported;
	}
	return latest;
}

static void put_watermarks(const struct mesh *m, struct worker_channel *channel, uint64_t stable_ms,
			   bool has_peers, uint64_t cluster_ms)
{
	buf_clear(&channel->chunk);
	wire_put_u64(&channel->chunk, channel->received_ms);
	wire_put_u64(&channel->chunk, stable_ms);
	wire_put_u8(&channel->chunk, has_peers);
	wire_put_u64(&channel->chunk, channel->heard_ms);
	wire_put_u64(&channel->chunk, cluster_ms);
	wire_put_u64(&channel->chunk, channel->is_ready ? latest_lost_stamp(m, channel) : 0);
	/* In strong mode only the primary's history counts. */
	wire_put_u64(&channel->chunk, m->consensus == NULL ? m->members.table.incarnation : 0);
	channel_put(channel, WORKER_WATERMARKS, slice_of_buf(&channel->chunk));
	channel->is_withdrawn =
		channel->received_ms == 0 && stable_ms == 0 && channel->heard_ms == 0;
}

void report_withdraw_watermarks(struct mesh *m, struct worker_channel *channel)
{
	if (FAULT_BREAKS("mesh.withdraw"))
		return;
	await_later_reports(m, channel);
	if (channel->is_withdrawn)
		return;
	channel->received_ms = channel->stable_ms = channel->heard_ms = 0;
	put_watermarks(m, channel, 0, channel->had_peers, 0);
}

void report_note_applied(const struct mesh *m, struct peer_link *l, unsigned p)
{
	const struct target *target = &l->report.target[p];
	partset_add(&l->report.changed, p);
	if (partset_has(&l->report.behind, p) && !FAULT_BREAKS("mesh.retarget") &&
	    stored_includes(&m->partition[p].applied, &target->vector)) {
		retarget(m, l, p, target->clock_ms);
		partset_add(&l->ownership.reached, p);
		repair_note_reached(l, p);
	}
}

void report_note_shrunk(const struct mesh *m, struct peer_link *l, unsigned p)
{
	if (!partset_has(&l->report.behind, p))
		retarget(m, l, p, 0);
}

static void read_shard(struct remote_shard *shard, struct wire *in)
{
	shard->previous_ms = shard->clock_ms;
	const unsigned activity = wire_u8(in);
	shard->is_stalled = activity != ACTIVITY_RUNNING;
	shard->is_loading = activity == ACTIVITY_LOADING;
	shard->is_unsynced = activity == ACTIVITY_UNSYNCED;
	shard->clock_ms = num_max(shard->clock_ms, wire_u64(in));
	shard->pushed_ms = wire_u64(in);
	uint64_t membership_hash = wire_u64(in);
	if (membership_hash != shard->membership_hash)
		shard->membership_ms = shard->previous_ms;
	shard->membership_hash = membership_hash;
}

/* Only a link's first vector counts. A node with the same id would otherwise end an epoch of this
 * one with each write, and go unnoticed. */
static void note_own_stamps(struct mesh *m, unsigned p, const struct vector *v)
{
	struct mesh_partition *part = &m->partition[p];
	for (const struct span *s = v->span; s < v->span + v->count; s++) {
		if (span_node(s) != m->self.node_id)
			continue;
		part->own_reported = num_max(part->own_reported, s->last);
		if (!vector_covers(stored_get(&part->fed), s->last))
			unawaited_note_lost_epoch(m, s->epoch_start_ms);
	}
}

void report_on_report(struct mesh *m, struct peer_link *l, struct wire *in)
{
	uint64_t wall_ms = wire_u64(in);
	if (!connection_check_clock(m, l->stream, wall_ms))
		return;
	unsigned refusal = wire_u8(in);
	if (!wire_require(in, refusal < REFUSAL__COUNT))
		return;
	l->report.refusal = refusal;
	note_pause(m, l, l->peer->node_id, refusal);
	for (unsigned i = 0; i < l->stream->remote.shards; i++)
		read_shard(&l->report.shard[i], in);
	while (in->left > 0) {
		struct vector v;
		unsigned p = wire_u8(in);
		if (!wire_vector(in, &v))
			return;
		bool is_dropped = m->ownership.factor != 0 && partset_has(&m->ownership.wants, p) &&
				  !vector_includes(&v, peer_latest(l, p));
		if (peer_latest(l, p)->count == 0)
			note_own_stamps(m, p, &v);
		stored_set(&l->report.latest[p], &v);
		if (is_dropped) {
			await_later_reports(m, m->partition[p].channel);
			report_restart(m, l, p);
		} else if (!partset_has(&l->report.behind, p))
			retarget(m, l, p, report_shard(l, p)->previous_ms);
	}
	if (!l->report.has_arrived) {
		l->report.first_ms = wall_ms;
		repair_note_first_report(l);
	}
	l->report.last_ms = wall_ms;
	l->report.has_arrived = true;
}

struct watermarks {
	uint64_t membership_hash, received_ms;
	bool is_agreed;
};

static void limit_watermarks(struct watermarks *h, const struct remote_shard *shard,
			     uint64_t received_ms)
{
	h->received_ms = num_min(h->received_ms, received_ms);
	h->is_agreed &=
		shard->membership_hash == h->membership_hash && received_ms > shard->membership_ms;
}

static void advance_watermarks(struct mesh *m, struct worker_channel *channel,
			       uint64_t membership_hash)
{
	struct watermarks h = { membership_hash, m->now.wall_ms,
				channel->membership_hash == membership_hash };
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		const struct remote_shard *last = report_shard(l, channel->end - 1);
		for (const struct remote_shard *s = report_shard(l, channel->first); s <= last; s++)
			limit_watermarks(&h, s, s->clock_ms);
		PARTSET_RANGE (p, &l->report.behind, channel->first, channel->end) {
			if (!FAULT_BREAKS("mesh.received"))
				limit_watermarks(&h, report_shard(l, p),
						 l->report.target[p].received_ms);
		}
	}
	if (channel->blind_until_ms > m->now.wall_ms + CLOCK_SET_BACK_MS)
		await_later_reports(m, channel); /* by the corrected clock */
	if (m->links > 0 && h.received_ms < channel->blind_until_ms)
		return;
	channel->heard_ms = num_min(h.received_ms, absence_contact_ms(m));
	if (membership_hash == 0)
		return;
	channel->received_ms = h.received_ms;
	if (m->links == 0)
		channel->stable_ms = h.received_ms;
	else if (h.is_agreed && h.received_ms > STABLE_MARGIN_MS)
		channel->stable_ms = h.received_ms - STABLE_MARGIN_MS;
	else
		return;
	unawaited_note_stable(m, channel);
}

void report_watermarks(struct mesh *m, struct worker_channel *channel, uint64_t membership_hash)
{
	/* At most one per poll, so that none pile up for a stopped worker. */
	if (!channel->is_ready ||
	    (channel->is_polling && channel->polled_us < channel->watermarks_us))
		return;
	bool has_peers = membership_hash == 0 || m->links > 0;
	if (has_peers && !channel->had_peers)
		channel->received_ms = channel->stable_ms = channel->heard_ms = 0;
	channel->had_peers = has_peers;
	channel->watermarks_us = m->now.mono_us;
	/* A copy that receives no writes must not expire keys or drop metadata. Nor must one whose
	 * vectors are those of the redo file. */
	if (partset_next(&m->ownership.frozen, channel->first) >= channel->end &&
	    m->loading.stage == LOAD_IDLE)
		advance_watermarks(m, channel, membership_hash);
	put_watermarks(m, channel,
		       FAULT_BREAKS("mesh.stable") ? m->now.wall_ms - STABLE_MARGIN_MS
						   : channel->stable_ms,
		       has_peers && !FAULT_BREAKS("mesh.merge_epochs"),
		       cluster_clock_ms(m, has_peers));
}
