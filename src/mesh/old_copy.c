/* A node that is catching up, and has no room for a partition twice, drops its old copy before the
 * state sync (ADR 95). It then continues like a node that has lost the partition in a crash.
 *
 * Invariant: the old copy goes only if the source has all its writes on disk, and at least one
 * more. So nodes never drop a write on each other's word.
 */
#include "old_copy.h"

#include "catch_up.h"
#include "placement/ownership.h"
#include "placement/release.h"
#include "sync/copy.h"
#include "sync/repair.h"
#include "sync/report.h"
#include "transport/durable.h"
#include "util/containers.h"
#include "util/events.h"

/* For the source to get this node's writes and sync them. Clients are refused meanwhile. */
enum { WAIT_US = 10 * 1000 * 1000 };

static bool is_ahead(const struct stored_vector *theirs, const struct stored_vector *ours)
{
	return stored_includes(theirs, ours) && !stored_includes(ours, theirs);
}

static void advance(struct mesh *m, unsigned p)
{
	struct mesh_partition *part = &m->partition[p];
	struct repair *r = &part->repair;
	struct peer_link *l = r->source;
	if (partset_has(&l->transfer.wanted, p) && l->report.refusal == REFUSAL_NONE)
		r->since_us = m->now.mono_us; /* it is copying them */
	if (!copy_may_drop_old(m, p) || stored_includes(&part->fed, &l->report.latest[p])) {
		repair_cancel(m, p);
	} else if (elapsed_us(m, r->since_us) > WAIT_US) {
		events_log(m, true,
			   "partition %u may not fit in memory twice, but its old copy is kept: "
			   "node %u has not confirmed all its writes",
			   p, l->peer->node_id);
		r->room.has_failed = true;
		repair_cancel(m, p);
	} else if (r->room.request == 0 || !is_ahead(&r->goal, &part->fed)) {
		stored_set(&r->goal, stored_get(&l->report.latest[p]));
		r->room.request = is_ahead(&r->goal, &part->fed) ? durable_ask(l) : 0;
	} else if (l->durable.confirmed >= r->room.request) {
		report_withdraw_watermarks(m, part->channel);
		release_send_drop(m, p, stored_get(&r->goal));
		r->room.is_dropping = true;
	}
}

void old_copy_step(struct mesh *m)
{
	PARTSET_EACH (p, &m->repairing) {
		const struct repair *r = &m->partition[p].repair;
		if (r->attempt != 0 && r->copy == REPAIR_MAKES_ROOM && !r->room.is_dropping)
			advance(m, p);
	}
}

bool old_copy_on_dropped(struct mesh *m, const struct worker_channel *channel, struct wire *in)
{
	struct wire fields = *in;
	unsigned p = wire_u8(&fields);
	bool is_dropped = wire_u8(&fields) != 0;
	uint64_t position = wire_u64(&fields);
	struct repair *r = &m->partition[p].repair;
	if (fields.is_bad || m->partition[p].channel != channel || !r->room.is_dropping)
		return false;
	*in = fields;
	r->room.is_dropping = false;
	r->room.request = 0;
	if (!is_dropped)
		return true;
	events_log(m, true,
		   "partition %u does not fit in memory twice: dropped its old copy, all of which "
		   "a peer has on disk",
		   p);
	repair_cancel(m, p);
	release_forget(m, p, position);
	if (m->ownership.state[p] != COPY_NONE && m->ownership.state[p] != COPY_DROPPING)
		ownership_set(m, p, COPY_INCOMING);
	catch_up_after_loss(m, channel->shard, "dropped an old copy");
	mesh_note_loading(m);
	return true;
}
