/* Decides how long causal mode holds the peers' deltas, states and messages (sync/held.c).
 *
 * Invariant: an item reaches a worker in a round, or else it is noted as unverified.
 */
#include "sync/causal/causal.h"

#include "sync/sync.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"
#include "util/containers.h"

/* Reads the writes that a delta or a state adds; both have been checked. */
static void writes_of(unsigned type, struct slice item, struct vector *ret)
{
	struct wire in = wire_of(item);
	(void)wire_u8(&in);
	if (type == WORKER_STATE_PUT) {
		(void)wire_vector(&in, ret);
		return;
	}
	ret->count = 1;
	ret->span[0] = wire_span(&in);
}

/* Feeding stops while the items only wait for a round, so that each round stays short. Items that
 * wait for other writes must not hold those up. */
void pending_limit_feeding(struct mesh *m)
{
	const struct pending *pending = &m->causal->pending;
	for (unsigned i = 0; i < m->self.shards; i++) {
		uint64_t bytes = 0;
		if (pending->needs_reset || m->held.bytes > pending->limit)
			bytes = OUTPUT_BYTES_MAX;
		else if (redo_is_behind(&m->redo))
			bytes = WINDOW_BYTES;
		else if (pending_is_ready(m) && m->held.items[i].len >= WINDOW_BYTES)
			bytes = WINDOW_BYTES;
		if (bytes < m->channel[i].deferred_bytes)
			wake_in(m, 0);
		m->channel[i].deferred_bytes = bytes;
	}
}

/* A diff is for the partition as the worker has it, without the deltas that wait here. */
static void move_to_front(struct buf *items, size_t begin)
{
	const size_t len = items->len - begin;
	buf_reserve(items, len);
	memmove(items->data + len, items->data, items->len);
	memcpy(items->data, items->data + items->len, len);
}

bool causal_defer(struct mesh *m, enum worker_message type, struct slice item)
{
	if (m->causal == NULL)
		return false;
	if (m->consensus != NULL) {
		intake_hold(m, type, item);
		return true;
	}
	struct pending *pending = &m->causal->pending;
	struct worker_channel *channel = m->partition[item.ptr[0]].channel;
	struct buf *items = &m->held.items[channel->shard];
	size_t before = items->len;
	held_add(&m->held, channel->shard, type, item);
	if (type == WORKER_STATE_PUT && state_is_reference(item))
		move_to_front(items, before);
	if (type == WORKER_STATE_PUT && !FAULT_BREAKS("causal.state")) {
		struct vector v;
		writes_of(type, item, &v);
		vectors_join(&pending->states, item.ptr[0], &v);
		pending->states_us = m->now.mono_us;
	}
	if (m->held.bytes > pending->limit)
		channel->deferred_bytes = OUTPUT_BYTES_MAX;
	return true;
}

bool causal_defers_messages(const struct mesh *m)
{
	for (unsigned i = 0; i < m->self.shards && m->causal != NULL; i++) {
		struct wire in = wire_of(slice_of_buf(&m->held.items[i]));
		while (in.left > 0) {
			if (wire_u8(&in) == WORKER_PUBLISH)
				return true;
			(void)wire_bytes(&in);
		}
	}
	return false;
}

/* A cut may have been reached with the help of a state that is ahead of it, so nothing is ready
 * before a later cut includes that state. */
bool pending_is_ready(const struct mesh *m)
{
	const struct causal *c = m->causal;
	return m->held.has_news && m->held.bytes > 0 && !c->pending.needs_reset &&
	       !redo_is_in_use(m) && partset_is_empty(&c->pending.states.used);
}

bool pending_overflows(const struct mesh *m)
{
	const struct pending *pending = &m->causal->pending;
	return m->held.bytes > pending->limit &&
	       (pending->is_full || !pending_is_ready(m) || m->held.bytes > ROUND_BYTES_MAX);
}

static void drop_items(struct mesh *m, uint64_t spared)
{
	struct pending *pending = &m->causal->pending;
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (spared >> i & 1)
			continue;
		held_clear(&m->held, &m->channel[i]);
		for (unsigned p = m->channel[i].first; p < m->channel[i].end; p++)
			vectors_remove(&pending->states, p);
	}
	pending->is_full = false;
}

void pending_flush(struct mesh *m, uint64_t spared, struct vectors *writes)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		struct wire in = wire_of(slice_of_buf(&m->held.items[i]));
		while (in.left > 0 && !(spared >> i & 1)) {
			unsigned type = wire_u8(&in);
			struct slice item = wire_bytes(&in);
			struct vector v;
			if (type == WORKER_DELTAS)
				channel_put_delta(&m->channel[i], item);
			else
				channel_put(&m->channel[i], type, item);
			if (type == WORKER_PUBLISH)
				continue;
			writes_of(type, item, &v);
			vectors_join(writes, item.ptr[0], &v);
		}
	}
	drop_items(m, spared);
}

/* A strong primary loses no write within its term, so a segment outlasts a link to it. */
void pending_reset(struct mesh *m)
{
	vectors_free(&m->held.safe);
	m->causal->pending.needs_reset = false;
	for (unsigned i = 0; i < m->links; i++)
		cuts_reset(m->link[i]);
	if (m->consensus != NULL)
		m->consensus->log.reached = 0;
	if (m->redo.is_open)
		return;
	drop_items(m, 0);
	redo_discard(&m->redo);
	memset(m->intake.large, 0, sizeof(m->intake.large));
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		struct mesh_partition *part = &m->partition[p];
		if (stored_includes(&part->applied, &part->fed))
			continue;
		stored_set(&part->fed, stored_get(&part->applied));
		repair_cancel(m, p);
	}
	if (m->consensus != NULL)
		replace_reset(m);
}

void pending_review_states(struct mesh *m)
{
	struct pending *pending = &m->causal->pending;
	PARTSET_EACH (p, &pending->states.used) {
		if (stored_includes(&m->held.safe.of[p], &pending->states.of[p]))
			vectors_remove(&pending->states, p);
	}
	if (partset_is_empty(&pending->states.used))
		return;
	if (!partset_is_empty(&m->repairing))
		pending->states_us = m->now.mono_us;
	/* Their source makes no cuts, and they would hold up all other peers' writes. */
	pending->needs_reset |= elapsed_us(m, pending->states_us) > STALL_US;
}

/* A target is not replaced before it is applied, which may take a cut with later writes. */
const struct vector *causal_goal(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	const struct stored_vector *target = &l->report.target[p].vector;
	const bool awaits_cut = (m->causal != NULL || prefix_has_writes(m)) &&
				stored_includes(&m->partition[p].fed, target);
	return stored_get(awaits_cut ? &l->report.latest[p] : target);
}
