/* Merges a former primary's unsent writes in one step.
 *
 * A delta is *late* if it reaches a node that leads its partition. Merging such deltas as they
 * arrive would replay the former primary's history in front of this node's clients: a job that was
 * pushed and popped there would be in its queue for a moment, and be delivered again. So they wait
 * until no peer has more, and each worker gets its share as one message, during which it serves no
 * client. In causal mode they wait among the pending writes, for one round.
 *
 * Invariant: `fed` includes the deltas that wait, so nothing else for their partitions reaches a
 * worker before them.
 */
#include "sync/late.h"

#include "membership/reach.h"
#include "state/causal.h"
#include "transport/channel.h"

enum { PATIENCE_US = 2000 * 1000 };

void late_release(struct mesh *m)
{
	if (m->late.bytes == 0)
		return;
	m->late = (struct late_writes){ 0 };
	if (m->causal != NULL)
		m->causal->pending.awaits_late_writes = false;
	for (unsigned i = 0; i < m->self.shards; i++) {
		struct worker_channel *channel = &m->channel[i];
		if (channel->late_deltas.len == 0)
			continue;
		channel_put(channel, WORKER_DELTAS, slice_of_buf(&channel->late_deltas));
		buf_free(&channel->late_deltas);
		channel->wants_poll = true;
	}
}

bool late_defer(struct mesh *m, const struct delta *delta, struct slice bytes)
{
	struct late_writes *late = &m->late;
	const unsigned p = delta->partition;
	if (!partset_has(&late->partitions, p) &&
	    !(partset_has(&m->primary.active, p) && bytes.len > delta->head.len))
		return false;
	if (late->bytes + bytes.len > link_held_bytes_max(m))
		late_release(m);
	if (late->bytes == 0)
		late->since_us = m->now.mono_us;
	late->bytes += bytes.len;
	partset_add(&late->partitions, p);
	if (m->causal != NULL) {
		m->causal->pending.awaits_late_writes = true;
		return false;
	}
	wire_put_bytes(&m->partition[p].channel->late_deltas, bytes);
	return true;
}

/* A peer announces that it has stopped writing after it has reported its last writes. */
static bool has_more(const struct mesh *m, const struct peer_link *l)
{
	const struct partset *led = &m->primary.active;
	const struct partset writing = partset_common(l->primary.stance.writing, led);
	const struct partset behind = partset_common(l->report.behind, led);
	if (!l->primary.has_arrived || !partset_is_empty(&writing))
		return true;
	PARTSET_EACH (p, &behind) {
		if (!stored_includes(&m->partition[p].fed, &l->report.latest[p]))
			return true;
	}
	return false;
}

/* A replay may bring more than its source has reported. */
static bool is_complete(const struct mesh *m)
{
	const struct partset repairing = partset_common(m->repairing, &m->primary.active);
	for (unsigned i = 0; i < m->links; i++) {
		if (reach_hears(m, m->link[i]) && has_more(m, m->link[i]))
			return false;
	}
	return partset_is_empty(&repairing);
}

void late_step(struct mesh *m)
{
	const struct late_writes *late = &m->late;
	if (late->bytes != 0 && (!partset_includes(&m->primary.writable, &late->partitions) ||
				 late->bytes > link_held_bytes_max(m) ||
				 elapsed_us(m, late->since_us) > PATIENCE_US || is_complete(m)))
		late_release(m);
}
