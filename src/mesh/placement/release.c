/* Dropping a copy. A node that should not hold a partition sends its vector to each owner. An owner
 * confirms once it has that much on disk, and only while it regards itself as an owner; a node that
 * becomes an owner again withdraws its request. So two nodes never drop a write on each other's
 * word, however their member lists differ (tests/model/release.pml).
 *
 * The worker drops the copy only if nothing has been added to it since the request.
 *
 * Invariant: a request exists only while the copy is being released or dropped, and dropping begins
 * only after every owner has confirmed that request.
 */
#include "placement/placement-local.h"

#include "state/lookup.h"
#include "transport/transport.h"
#include "util/containers.h"

void release_cancel(struct mesh *m, unsigned p)
{
	m->release[p].round = 0;
	stored_free(&m->release[p].vector);
	for (unsigned i = 0; i < m->links; i++) {
		partset_remove(&m->link[i]->release.asked, p);
		partset_remove(&m->link[i]->release.confirmed, p);
	}
}

static void ask(struct peer_link *l, unsigned p, const struct release *release)
{
	struct buf *out = link_out(l);
	size_t begin = peer_begin(out, PEER_RELEASE);
	wire_put_u8(out, p);
	wire_put_varint(out, release->round);
	wire_put_vector(out, stored_get(&release->vector));
	wire_end_section(out, begin);
	partset_add(&l->release.asked, p);
}

static void drop(struct mesh *m, unsigned p)
{
	struct worker_channel *channel = m->partition[p].channel;
	buf_clear(&channel->chunk);
	wire_put_u8(&channel->chunk, p);
	wire_put_vector(&channel->chunk, stored_get(&m->release[p].vector));
	channel_put(channel, WORKER_DROP, slice_of_buf(&channel->chunk));
	ownership_set(m, p, COPY_DROPPING);
}

void release_step(struct mesh *m, unsigned p)
{
	struct release *release = &m->release[p];
	const struct stored_vector *applied = &m->partition[p].applied;
	if (release->round == 0 || !stored_includes(&release->vector, applied)) {
		release_cancel(m, p);
		release->round = ++m->release_rounds;
		stored_set(&release->vector, stored_get(applied));
	}
	bool is_confirmed = true;
	for (unsigned i = 0; i < ownership_copies(m, p); i++) {
		struct peer_link *l = link_of_node(m, m->ownership.placement.rank[p][i]);
		if (!partset_has(&l->release.asked, p) && link_has_room(l, OUTPUT_BYTES_MAX))
			ask(l, p, release);
		is_confirmed &= partset_has(&l->release.confirmed, p);
	}
	if (is_confirmed || FAULT_BREAKS("release.confirm"))
		drop(m, p);
}

void release_on_release(struct peer_link *l, struct wire *in)
{
	struct vector v;
	unsigned p = wire_u8(in);
	uint64_t round = wire_varint(in);
	if (!wire_vector(in, &v))
		return;
	struct release *request = &l->release.request[p];
	request->round = round;
	request->lsn = 0;
	stored_set(&request->vector, &v);
	partset_add(&l->release.pending, p);
}

static bool may_confirm(const struct mesh *m, unsigned p, struct release *request)
{
	const struct mesh_partition *part = &m->partition[p];
	if (m->ownership.state[p] != COPY_SERVING || !ownership_is_owner(m, p) ||
	    !part->channel->is_ready || !stored_includes(&part->applied, &request->vector)) {
		request->lsn = 0;
		return false;
	}
	if (request->lsn == 0)
		request->lsn = part->channel->vectors_lsn;
	return channel_durable_lsn(part->channel) >= request->lsn ||
	       FAULT_BREAKS("release.durable");
}

void release_answer(struct mesh *m, struct peer_link *l)
{
	PARTSET_EACH (p, &l->release.pending) {
		struct release *request = &l->release.request[p];
		if (!may_confirm(m, p, request))
			continue;
		size_t begin = peer_begin(link_out(l), PEER_RELEASED);
		wire_put_u8(link_out(l), p);
		wire_put_varint(link_out(l), request->round);
		wire_end_section(link_out(l), begin);
		stored_free(&request->vector);
		partset_remove(&l->release.pending, p);
	}
}

void release_on_released(const struct mesh *m, struct peer_link *l, struct wire *in)
{
	unsigned p = wire_u8(in);
	uint64_t round = wire_varint(in);
	if (partset_has(&l->release.asked, p) && round == m->release[p].round)
		partset_add(&l->release.confirmed, p);
}

void release_on_dropped(struct mesh *m, struct worker_channel *channel, struct wire *in)
{
	unsigned p = wire_u8(in);
	bool is_dropped = wire_u8(in) != 0;
	uint64_t position = wire_u64(in);
	if (!wire_require(in, m->partition[p].channel == channel &&
				      m->ownership.state[p] == COPY_DROPPING))
		return;
	release_cancel(m, p);
	ownership_set(m, p, is_dropped ? COPY_NONE : COPY_RELEASING);
	if (!is_dropped)
		return;
	stored_free(&m->partition[p].applied);
	stored_free(&m->partition[p].fed);
	m->partition[p].own_last = 0;
	partset_remove(&m->written, p);
	channel->scanned = num_min(channel->scanned, position); /* for writes since the drop */
	for (unsigned i = 0; i < m->links; i++) {
		partset_add(&m->link[i]->report.changed, p);
		partset_remove(&m->link[i]->ack.waiting, p);
	}
}
