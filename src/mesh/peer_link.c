/* Creates and destroys a link, with each module's part of it.
 *
 * Invariant: a link, its connection and its peer point to each other, so a peer has at most one
 * link. Nothing refers to a destroyed link.
 */
#include "mesh-local.h"

#include "bulkhead/base/mem.h"
#include "consensus/consensus.h"
#include "membership/membership.h"
#include "placement/placement-local.h"
#include "primary/primary.h"
#include "sync/causal/causal.h"
#include "sync/sync.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"
#include "util/containers.h"

void link_create(struct mesh *m, struct mesh_stream *s, struct peer *peer)
{
	struct peer_link *l = mem_calloc(1, sizeof(*l));
	l->stream = s;
	l->peer = peer;
	memset(peer->applied, 0, sizeof(peer->applied)); /* it may have lost writes */
	l->inbox.progress_us = m->now.mono_us;
	l->inbox.limit_bytes = link_held_bytes_max(m);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (stored_get(&m->partition[p].applied)->count > 0)
			partset_add(&l->report.changed, p);
	}
	l->ack.changed = l->report.changed;
	flow_open(m, l);
	push_open(m, l);
	l->cut.must_ask = true;
	causal_open_link(m, l);
	consensus_open_link(l);
	vetting_open(m, l);
	catch_up_open(m, l);
	ownership_open(m, l);
	subscribers_open_link(l);
	s->link = peer->link = m->link[m->links++] = l;
	m->acked_version++;
}

void link_destroy(struct mesh *m, struct peer_link *l)
{
	consensus_close_link(m, l);
	members_note_unlink(l);
	reach_note_unlink(m, l);
	quorum_note_unlink(m, l);
	inbox_close(m, l);
	intake_close_link(m, l);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (m->partition[p].repair.source == l)
			repair_cancel(m, p);
		stored_free(&l->catch_up.goal[p]);
		stored_free(&l->push.theirs[p]);
		stored_free(&l->release.request[p].vector);
		stored_free(&l->report.latest[p]);
		stored_free(&l->report.target[p].vector);
		buf_free(&l->transfer.copy[p].query);
	}
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (m->channel[i].dump.link == l)
			m->channel[i].dump.link = NULL;
	}
	causal_close_link(m, l);
	definitions_close_link(m, l);
	read_barrier_close_link(l);
	subscribers_close_link(m, l);
	lanes_close(l);
	fifo_free(&l->transfer.chunks);
	buf_free(&l->transfer.incoming);
	buf_free(&l->push.unsent);
	unsigned i = 0;
	while (m->link[i] != l)
		i++;
	m->link[i] = m->link[--m->links];
	l->stream->link = l->peer->link = NULL;
	m->acked_version++;
	mem_free(l);
}

void connection_destroy(struct mesh *m, struct mesh_stream *s)
{
	if (s->link != NULL)
		link_destroy(m, s->link);
	if (s->dialed != NULL)
		s->dialed->stream = NULL;
	unsigned i = 0;
	while (m->connection[i] != s)
		i++;
	m->connection[i] = m->connection[--m->connections];
	fifo_free(&s->in);
	fifo_free(&s->out);
	mem_free(s);
}
