/* Finds out when a peer has on disk what it has applied, for WAITAOF and for leaving the cluster.
 *
 * Invariant: a node confirms only as an active member, since the disk of a leaving one is no copy.
 */
#include "transport/transport.h"

uint64_t durable_ask(struct peer_link *l)
{
	link_put_number(l, PEER_DURABLE_ASK, ++l->durable.asked);
	return l->durable.asked;
}

static void note_applied(const struct mesh *m, uint64_t *ret_lsn)
{
	for (unsigned i = 0; i < m->self.shards; i++)
		ret_lsn[i] = num_max(m->channel[i].vectors_lsn, m->channel[i].libraries_lsn);
}

void durable_on_ask(const struct mesh *m, struct peer_link *l, struct wire *in)
{
	l->durable.requested = wire_varint(in);
	note_applied(m, l->durable.lsn);
}

void durable_on_answer(struct peer_link *l, struct wire *in)
{
	l->durable.confirmed = num_min(wire_varint(in), l->durable.asked);
}

/* Returns true if the WALs are durable up to `lsn`. If not, syncs them for a peer that waits. */
static bool reaches(struct mesh *m, const struct peer_link *l, const uint64_t *lsn)
{
	bool is_durable = true;
	for (unsigned i = 0; i < m->self.shards; i++) {
		struct worker_channel *channel = &m->channel[i];
		if (channel->is_ready && channel_durable_lsn(channel) >= lsn[i])
			continue;
		is_durable = FAULT_BREAKS("mesh.ack_durable");
		if (l->ack.syncs_at_once && channel->is_ready && channel->hurried_lsn < lsn[i]) {
			channel->hurried_lsn = lsn[i];
			channel_put(channel, WORKER_SYNC_WAL, (struct slice){ 0 });
		}
	}
	if (!is_durable && (m->sends_only_durable || l->ack.syncs_at_once))
		wake_in(m, BATCH_US); /* the sync is under way, and no event tells of its end */
	return is_durable;
}

static void report_syncs(struct mesh *m, struct peer_link *l)
{
	struct link_durable *d = &l->durable;
	for (;;) {
		if (!d->has_begun && l->ack.syncs_at_once && l->ack.has_unsynced) {
			link_put_number(l, PEER_SYNC, SYNC_BEGUN);
			note_applied(m, d->begun_lsn);
			l->ack.has_unsynced = false;
			d->has_begun = true;
		}
		if (!d->has_begun || !reaches(m, l, d->begun_lsn))
			return;
		link_put_number(l, PEER_SYNC, SYNC_DONE);
		d->has_begun = false;
	}
}

void durable_step(struct mesh *m, struct peer_link *l)
{
	if (members_self(m)->state != MEMBER_ACTIVE || !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	report_syncs(m, l);
	if (l->durable.requested != 0 && reaches(m, l, l->durable.lsn)) {
		link_put_number(l, PEER_DURABLE, l->durable.requested);
		l->durable.requested = 0;
	}
}
