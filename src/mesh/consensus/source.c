/* Where the cuts come from: this node, a peer, or nobody. A change drops what is on its way, since
 * data on a link does not name its term.
 *
 * Invariant: a node leads or follows, never both.
 */
#include "consensus/consensus.h"

#include "bulkhead/base/panic.h"
#include "state/causal.h"
#include "sync/sync.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"

static void enter_term(struct mesh *m, uint64_t term)
{
	struct cut_log *log = &m->consensus->log;
	/* A new link to the same primary continues its log. */
	if (term == log->term)
		return;
	log->term = term;
	log->made = log->held = log->durable = log->committed = log->fence_index = 0;
	log->unsynced.count = log->uncommitted.count = 0;
	log->replacement = (struct replacement){ 0 };
	buf_free(&log->base);
	m->causal->pending.needs_reset |= m->redo.is_open || m->redo.is_sealed;
	redo_discard(&m->redo);
}

/* A state does not name its term, so none may be on its way when this node leads again. */
static void stop_serving(struct mesh *m, struct peer_link *l)
{
	bool is_sending = fifo_len(&l->transfer.chunks) > 0;
	for (unsigned i = 0; i < m->self.shards; i++)
		is_sending |= m->channel[i].dump.stage != DUMP_NONE && m->channel[i].dump.link == l;
	if (is_sending)
		connection_end(m, l->stream, PEER_BYE_FAILED,
			       "node %u has stopped being the primary during a state sync",
			       m->self.node_id);
	l->transfer.wanted = l->push.requested = l->push.replaying = (struct partset){ 0 };
}

static void retarget_all(struct mesh *m, struct peer_link *l)
{
	for (unsigned p = 0; p < BH_PARTITIONS && l != NULL; p++) {
		repair_cancel(m, p);
		inbox_discard(l, p);
		report_restart(m, l, p);
	}
}

void source_follow(struct mesh *m, struct peer_link *l, uint64_t term)
{
	struct cut_log *log = &m->consensus->log;
	struct peer_link *before = log->source;
	for (unsigned i = 0; i < m->links && log->is_leading; i++)
		stop_serving(m, m->link[i]);
	log->is_leading = false;
	if (l == NULL && before == NULL)
		return;
	log->source = l;
	log->reached = 0;
	/* `cluster recover` has accepted torn data only for this node to lead with. */
	log->is_torn |= log->accepts_torn;
	log->accepts_torn = false;
	m->causal->pending.needs_reset = true;
	retarget_all(m, before);
	retarget_all(m, l);
	if (l != NULL)
		enter_term(m, term);
}

void source_lead(struct mesh *m, uint64_t term)
{
	struct cut_log *log = &m->consensus->log;
	BH_ASSERT(log->source == NULL && term > log->term);
	enter_term(m, term);
	log->is_leading = log->wants_cut = true;
	wire_put_varint(&log->base, log->cut.term);
}
