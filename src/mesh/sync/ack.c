/* Acknowledgements, for WAIT, WAITAOF and min-replicas-to-write.
 *
 * Delivery is causal per partition, so a peer that has our latest stamp in a partition has all our
 * writes there, by whatever route. It acknowledges stamps; here they become backlog positions.
 *
 * An acknowledgement takes more wake-ups than the write: a poll of the worker, its answer, and the
 * message. So while nobody waits for them, a node lets its peers send them lazily, once per
 * tick. The pace changes only when they arrive, never what they say.
 *
 * A write counts as durable on a peer once the peer has answered a question that followed its
 * acknowledgement (transport/durable.c). That takes a second round trip and a periodic sync. So
 * while clients wait in WAITAOF, the peer syncs at once, and reports that without being asked.
 *
 * Invariant: a link's acknowledged position never passes its goal, and it waits only for partitions
 * that the peer wants.
 */
#include "sync/sync.h"

#include "state/causal.h"
#include "sync/diverged/diverged.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"
#include "util/containers.h"

void ack_hasten(struct mesh *m)
{
	m->acks_urgent_until_us = m->now.mono_us + MESH_URGENT_ACKS_MS * 1000ull;
}

void ack_hasten_syncs(struct mesh *m)
{
	ack_hasten(m);
	m->syncs_urgent_until_us = m->acks_urgent_until_us;
}

/* In causal mode, rounds and the gate depend on current vectors. */
static bool allows_lazy(const struct mesh *m)
{
	return m->causal == NULL && m->now.mono_us >= m->acks_urgent_until_us;
}

bool ack_is_urgent(const struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		if (!m->link[i]->ack.sends_lazily)
			return true;
	}
	return !allows_lazy(m);
}

bool ack_is_awaited(const struct mesh *m)
{
	return m->causal == NULL && ack_is_urgent(m);
}

static void send_pace(const struct mesh *m, struct peer_link *l)
{
	static const uint8_t padding[MESH_BATCH_BYTES]; /* see batching.c */
	const bool wants_syncs = m->now.mono_us < m->syncs_urgent_until_us;
	if ((l->ack.allows_lazy == allows_lazy(m) && l->ack.wants_syncs == wants_syncs) ||
	    !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	l->ack.allows_lazy = allows_lazy(m);
	l->ack.wants_syncs = wants_syncs;
	size_t begin = peer_begin(link_out(l), PEER_ACK_PACE);
	wire_put_u8(link_out(l), l->ack.allows_lazy);
	if (!l->ack.allows_lazy) {
		wire_put_u8(link_out(l), wants_syncs);
		buf_append(link_out(l), padding, sizeof(padding) - 1);
	}
	wire_end_section(link_out(l), begin);
}

void ack_on_pace(struct peer_link *l, struct wire *in)
{
	l->ack.sends_lazily = wire_u8(in) != 0;
	l->ack.syncs_at_once = in->left > 0 && wire_u8(in) != 0;
	(void)wire_take(in, in->left);
}

static const struct span *latest_span(const struct vector *v, unsigned node_id)
{
	for (uint64_t i = v->count; i-- > 0;) {
		if (span_node(&v->span[i]) == node_id)
			return &v->span[i];
	}
	return NULL;
}

static void send_acks(const struct mesh *m, struct peer_link *l)
{
	struct buf *out = link_out(l);
	size_t begin = 0;
	if (!integrity_may_acknowledge(m) && !FAULT_BREAKS("prefix.ack"))
		return;
	PARTSET_EACH (p, &l->ack.changed) {
		if (divergence_has(&m->divergence, p))
			continue;
		partset_remove(&l->ack.changed, p);
		const struct span *span =
			latest_span(stored_get(&m->partition[p].applied), l->peer->node_id);
		if (span == NULL || span->last == l->ack.sent[p])
			continue;
		if (begin == 0)
			begin = peer_begin(out, PEER_ACK);
		wire_put_u8(out, p);
		wire_put_span(out, span);
		l->ack.sent[p] = span->last;
	}
	if (begin != 0)
		wire_end_section(out, begin);
	l->ack.has_unsynced |= begin != 0;
}

void ack_on_ack(struct peer_link *l, struct wire *in)
{
	while (in->left > 0) {
		unsigned p = wire_u8(in);
		l->peer->applied[p] = wire_span(in);
		if (span_covers(&l->peer->applied[p], l->ack.awaited[p]) ||
		    FAULT_BREAKS("mesh.ack"))
			partset_remove(&l->ack.waiting, p);
	}
}

/* Returns true if the peer has every awaited stamp of the shard. Only its latest span is known, so
 * a stamp of an earlier epoch counts as acknowledged once our latest is. */
static bool is_reached(const struct mesh *m, struct peer_link *l,
		       const struct worker_channel *channel)
{
	struct link_ack *ack = &l->ack;
	PARTSET_RANGE (p, &ack->waiting, channel->first, channel->end) {
		if (l->peer->applied[p].last < ack->awaited[p])
			return false;
		ack->awaited[p] = m->partition[p].own_last;
		if (!span_covers(&l->peer->applied[p], ack->awaited[p]))
			return false;
		partset_remove(&ack->waiting, p);
	}
	return true;
}

static void set_goal(const struct mesh *m, struct peer_link *l,
		     const struct worker_channel *channel)
{
	struct link_ack *ack = &l->ack;
	ack->goal[channel->shard] = channel->scanned;
	ack->goal_us[channel->shard] = m->now.mono_us;
	PARTSET_RANGE (p, &m->written, channel->first, channel->end) {
		uint64_t stamp = m->partition[p].own_last;
		if (!partset_has(&l->ownership.wants, p))
			continue;
		if (stamp != ack->awaited[p] && !span_covers(&l->peer->applied[p], stamp))
			partset_add(&ack->waiting, p);
		ack->awaited[p] = stamp;
	}
}

static void advance(struct mesh *m, struct peer_link *l, const struct worker_channel *channel)
{
	struct link_ack *ack = &l->ack;
	unsigned shard = channel->shard;
	while (ack->acked[shard] < channel->scanned) {
		if (ack->goal[shard] == ack->acked[shard])
			set_goal(m, l, channel);
		if (!is_reached(m, l, channel))
			return;
		l->peer->acked[shard] = ack->acked[shard] = ack->goal[shard];
		l->peer->acked_us[shard] = ack->goal_us[shard];
		m->acked_version++;
	}
	l->peer->acked_us[shard] = m->now.mono_us;
}

/* It may have dropped a partition since it last wanted it, so its acknowledgements start over. */
void ack_note_wants(struct mesh *m, struct peer_link *l, const struct partset *added)
{
	struct link_ack *ack = &l->ack;
	const struct partset unwanted = partset_without(ack->waiting, &l->ownership.wants);
	ack->waiting = partset_without(ack->waiting, &unwanted);
	PARTSET_EACH (p, added) {
		unsigned shard = m->partition[p].channel->shard;
		l->peer->applied[p] = (struct span){ 0 };
		ack->awaited[p] = 0;
		if (partset_has(&m->written, p) && !FAULT_BREAKS("mesh.ack_wants"))
			ack->acked[shard] = ack->goal[shard] = ack->durable[shard] =
				ack->syncing[shard] = ack->begun[shard] = 0;
	}
	m->acked_version++;
}

static void note_durable(struct mesh *m, struct link_ack *ack, const uint64_t *positions)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		m->acked_version += ack->durable[i] < positions[i];
		ack->durable[i] = num_max(ack->durable[i], positions[i]);
	}
}

static bool advance_all(struct mesh *m, struct peer_link *l)
{
	if (m->ownership.factor != 0 && !l->ownership.has_arrived)
		return false;
	for (unsigned i = 0; i < m->self.shards; i++)
		advance(m, l, &m->channel[i]);
	return true;
}

/* Later acknowledgements may follow in the same input, so the positions are taken here. */
void ack_on_sync(struct mesh *m, struct peer_link *l, struct wire *in)
{
	const unsigned stage = wire_u8(in);
	if (!wire_require(in, stage <= SYNC_DONE && m->consensus == NULL))
		return;
	if (stage == SYNC_DONE)
		note_durable(m, &l->ack, l->ack.begun);
	else if (advance_all(m, l))
		memcpy(l->ack.begun, l->ack.acked, sizeof(l->ack.begun));
}

/* One request is outstanding at a time, so the peer's disk sets the pace. */
static void advance_durable(struct mesh *m, struct peer_link *l)
{
	struct link_ack *ack = &l->ack;
	bool is_due = false;
	if (!durable_is_confirmed(l, ack->request))
		return;
	note_durable(m, ack, ack->syncing);
	for (unsigned i = 0; i < m->self.shards; i++) {
		is_due |=
			ack->durable[i] < ack->acked[i] &&
			ack->durable[i] < load_acquire(&m->channel[i].page->replica.committed_own);
	}
	if (!is_due)
		return;
	memcpy(ack->syncing, ack->acked, sizeof(ack->syncing));
	ack->request = durable_ask(l);
}

/* In strong mode the peer acknowledges whole cuts instead, and only to the primary. */
static void advance_by_cuts(struct mesh *m, struct peer_link *l)
{
	const struct cut_log *log = &m->consensus->log;
	struct link_ack *ack = &l->ack;
	while (l->consensus.accepted >= ack->goal_index) {
		for (unsigned i = 0; i < m->self.shards && ack->goal_index != 0; i++) {
			m->acked_version += ack->acked[i] != ack->goal[i];
			l->peer->acked[i] = ack->acked[i] = ack->goal[i];
			l->peer->acked_us[i] =
				ack->goal_index == log->held ? m->now.mono_us : ack->goal_us[i];
		}
		if (ack->goal_index == log->held || m->round.stage != ROUND_IDLE)
			return;
		ack->goal_index = log->held;
		for (unsigned i = 0; i < m->self.shards; i++) {
			ack->goal[i] = m->causal->own.position[i];
			ack->goal_us[i] = m->now.mono_us;
		}
	}
}

/* A former primary must not wait for its old writes when it shuts down. */
static void owe_nothing(struct mesh *m, struct peer_link *l)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		const uint64_t end = load_acquire(&m->channel[i].page->replica.committed_own);
		m->acked_version += l->ack.acked[i] != end;
		l->peer->acked[i] = l->ack.acked[i] = l->ack.goal[i] = end;
		l->peer->acked_us[i] = m->now.mono_us;
	}
}

void ack_step(struct mesh *m, struct peer_link *l)
{
	if (m->consensus != NULL) {
		if (sends_writes_to(m, l)) {
			advance_by_cuts(m, l);
			advance_durable(m, l);
		} else if (!m->consensus->log.is_leading) {
			owe_nothing(m, l);
		}
		return;
	}
	send_pace(m, l);
	/* A primary must learn of its successor before it counts an acknowledgement (ADR 253). */
	if (!partset_is_empty(&l->ack.changed) && link_has_room(l, OUTPUT_BYTES_MAX) &&
	    (!m->primary.is_on || l->primary.leaders_digest == m->primary.leaders_digest))
		send_acks(m, l);
	if (advance_all(m, l))
		advance_durable(m, l);
}

unsigned mesh_slot_node(const struct mesh *m, unsigned slot)
{
	return slot < m->peer_slots && m->peer[slot].link != NULL ? m->peer[slot].node_id : 0;
}

uint64_t mesh_acked(const struct mesh *m, unsigned slot, unsigned shard)
{
	const struct peer_link *l = m->peer[slot].link;
	return l != NULL ? l->ack.acked[shard] : 0;
}

uint64_t mesh_durable(const struct mesh *m, unsigned slot, unsigned shard)
{
	const struct peer_link *l = m->peer[slot].link;
	return l != NULL ? l->ack.durable[shard] : 0;
}

/* On a new link the peer first has to acknowledge the writes from before. */
static bool is_good(const struct mesh *m, const struct peer_link *l, uint64_t max_lag_us)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct worker_channel *channel = &m->channel[i];
		bool has_written = partset_next(&m->written, channel->first) < channel->end;
		if ((has_written && l->peer->acked_us[i] < l->stream->identified_us) ||
		    elapsed_us(m, l->peer->acked_us[i]) > max_lag_us)
			return false;
	}
	return l->report.has_arrived && elapsed_us(m, l->stream->received_us) <= max_lag_us;
}

void mesh_good_peers(const struct mesh *m, uint64_t max_lag_ms, struct mesh_good_peers *ret)
{
	const struct partset all = partset_all();
	const bool has_factor = m->ownership.factor != 0;
	*ret = (struct mesh_good_peers){ 0 };
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (!is_good(m, l, max_lag_ms * 1000))
			continue;
		ret->least++;
		PARTSET_EACH (p, has_factor ? &l->ownership.serves : &all)
			ret->of[p]++;
	}
	PARTSET_EACH (p, &m->ownership.serves)
		ret->least = (uint8_t)num_min(ret->least, ret->of[p]);
}

uint64_t mesh_acked_version(const struct mesh *m)
{
	return m->acked_version;
}
