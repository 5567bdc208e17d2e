/* Finds out when a peer has on disk what it has applied, for WAITAOF and for leaving the cluster.
 *
 * Invariant: a node confirms only as an active member, since the disk of a leaving one is no copy.
 */
#include "transport/durable.h"

#include "transport/channel.h"

static void put_number(struct peer_link *l, enum peer_type type, uint64_t number)
{
	size_t begin = peer_begin(link_out(l), type);
	wire_put_varint(link_out(l), number);
	wire_end_section(link_out(l), begin);
}

uint64_t durable_ask(struct peer_link *l)
{
	put_number(l, PEER_DURABLE_ASK, ++l->durable.asked);
	return l->durable.asked;
}

void durable_on_ask(const struct mesh *m, struct peer_link *l, struct wire *in)
{
	l->durable.requested = wire_varint(in);
	for (unsigned i = 0; i < m->self.shards; i++)
		l->durable.lsn[i] = max_u64(m->channel[i].vectors_lsn, m->channel[i].libraries_lsn);
}

void durable_on_answer(struct peer_link *l, struct wire *in)
{
	l->durable.confirmed = min_u64(wire_varint(in), l->durable.asked);
}

static bool is_durable(const struct mesh *m, const struct peer_link *l)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (!m->channel[i].is_ready ||
		    channel_durable_lsn(&m->channel[i]) < l->durable.lsn[i])
			return FAULT_BREAKS("mesh.ack_durable");
	}
	return true;
}

void durable_step(struct mesh *m, struct peer_link *l)
{
	if (l->durable.requested == 0 || members_self(m)->state != MEMBER_ACTIVE ||
	    !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	if (is_durable(m, l)) {
		put_number(l, PEER_DURABLE, l->durable.requested);
		l->durable.requested = 0;
	} else if (m->sends_only_durable) {
		wake_in(m, BATCH_US); /* the sync is under way, and no event tells of its end */
	}
}
