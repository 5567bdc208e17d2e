/* The primary may lack the memory to merge a late state, for example if it would have to restore a
 * queue that fills the node. Or a rejected write was too large for the list, and the merge might
 * discard it. Or the late node is a replica that may have half of a transaction, and cannot roll
 * back. It then *withdraws* its writes to that partition:
 *
 *   1. The primary rejects every transaction that wrote the partition, and has them saved.
 *   2. It sends PEER_UNSENT_SAVED, with the late node's vector.
 *   3. That node receives the primary's partition into the spool (crdt/diff/whole.c).
 *   4. If those files may lack a write, it saves its keys in doubt (crdt/diff/doubt.c).
 *   5. It replaces its partition.
 *   6. Its vector has shrunk, so it reconnects, like any node that has lost writes.
 *
 * The primary's vector never covers the withdrawn writes. So a replica that has some of them is
 * still late, and gets a case of its own, in which it drops them too. Until then the watermarks of
 * their origin wait for it, since a merge of that node's epochs would cover them.
 *
 * Meanwhile the late node is torn, and closes its late partitions to readers (sync/whole/parts.c).
 *
 * Invariant: a node drops an unsent write only if a durable file has its whole transaction,
 * or the values that this has left.
 */
#include "sync/late/withdraw.h"

#include "sync/late/fetch.h"
#include "sync/late/terms.h"
#include "sync/late/transactions.h"
#include "sync/repair.h"
#include "sync/whole/parts.h"
#include "util/events.h"

/* Without a rejected write, the next attempts merge in place, or find the shortage over. */
enum { PATIENCE_US = 1000 * 1000 };

static void free_vectors(struct stored_vector of[BH_PARTITIONS])
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		stored_free(&of[p]);
}

/* ---- the primary ---- */

/* A WAL shows the transactions of its own node only. */
static bool has_only_own_writes(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	const struct vector *theirs = stored_get(&l->report.latest[p]);
	for (const struct span *s = theirs->span; s < theirs->span + theirs->count; s++) {
		if (stamp_node(s->last) != l->peer->node_id && span_term(s) == 0 &&
		    !vector_covers_span(stored_get(&m->partition[p].applied), s))
			return false;
	}
	return true;
}

static void request(struct mesh *m, unsigned p, const char *cause)
{
	struct late *c = &m->late;
	if (c->extent == UNSENT_TRUSTED || partset_has(&c->withdrawn, p))
		return;
	transactions_reject_partition(&c->list, p, &c->outdated);
	if (c->extent != UNSENT_ALL) { /* all unsent writes count as one transaction */
		for (uint32_t i = 0; i < c->list.transactions; i++)
			transactions_reject(&c->list, i, &c->outdated);
		c->stray_rule = STRAYS_SAVE;
		partset_join(&c->outdated, &c->open);
	}
	partset_add(&c->withdrawn, p);
	stored_set(&c->saved[p], stored_get(&c->link->report.latest[p]));
	late_drop_state(c, p);
	if (m->partition[p].repair.source == c->link)
		repair_cancel(m, p);
	events_log(m, true,
		   "%s the unsent writes of node %u to partition %u, so all are saved, and that "
		   "node replaces its copy",
		   cause, c->link->peer->node_id, p);
}

void withdraw_request(struct mesh *m, unsigned p)
{
	request(m, p, "there is no memory to merge");
}

static bool has_only_dropped_writes(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	const struct vector *theirs = stored_get(&l->report.latest[p]);
	for (const struct span *s = theirs->span; s < theirs->span + theirs->count; s++) {
		if (span_term(s) == 0 &&
		    !vector_covers_span(stored_get(&m->partition[p].applied), s) &&
		    (stamp_node(s->last) == l->peer->node_id ||
		     !vector_covers_span(stored_get(&m->late.dropped[p]), s)))
			return false;
	}
	return true;
}

void withdraw_repeated(struct mesh *m)
{
	struct late *c = &m->late;
	PARTSET_EACH (p, &c->open) {
		if (c->dropped[p].vector == NULL || !has_only_dropped_writes(m, c->link, p))
			continue;
		transactions_recall_partition(&c->list, p);
		request(m, p, "their origin has withdrawn");
	}
}

void withdraw_parts(struct mesh *m)
{
	struct late *c = &m->late;
	bool has_only_own = true;
	PARTSET_EACH (p, &c->open)
		has_only_own &= has_only_own_writes(m, c->link, p);
	PARTSET_EACH (p, &c->open) {
		if (!has_only_own)
			request(m, p, "half of a transaction may be among");
	}
}

static bool must_save(const struct mesh *m, unsigned p)
{
	const struct late *c = &m->late;
	return !has_only_dropped_writes(m, c->link, p) &&
	       (c->extent != UNSENT_ALL || !has_only_own_writes(m, c->link, p) ||
		!transactions_are_saved(&c->list, p));
}

static void note_dropped(struct late *c, unsigned p)
{
	const struct vector *v = stored_get(&c->saved[p]);
	for (const struct span *s = v->span; s < v->span + v->count; s++) {
		if (stamp_node(s->last) == c->link->peer->node_id)
			stored_add(&c->dropped[p], s);
	}
}

bool withdraw_unsaved(struct mesh *m)
{
	struct late *c = &m->late;
	const struct partset before = c->withdrawn;
	PARTSET_EACH (p, &c->list.unsaved) {
		if (partset_has(&c->open, p) && terms_is_peer_late(m, c->link, p))
			request(m, p, "the list has no room for");
	}
	return !partset_equals(&before, &c->withdrawn);
}

bool withdraw_is_patient(const struct mesh *m, unsigned p)
{
	return m->partition[p].repair.backoff_us <= PATIENCE_US;
}

bool withdraw_review(struct mesh *m)
{
	struct late *c = &m->late;
	bool has_news = false, is_last = true;
	PARTSET_EACH (p, &c->open) {
		const struct repair *r = &m->partition[p].repair;
		if ((r->refusal == REFUSAL_MEMORY || r->refusal == REFUSAL_TOO_LARGE) &&
		    r->stage == REPAIR_NONE && !partset_has(&c->held, p) &&
		    terms_is_peer_late(m, c->link, p) &&
		    (!withdraw_is_patient(m, p) || partset_has(&c->list.rejected, p)))
			withdraw_request(m, p);
		has_news |= partset_has(&c->withdrawn, p) && !partset_has(&c->told, p);
		is_last &= partset_has(&c->withdrawn, p) || partset_has(&m->paused, p);
	}
	return has_news && is_last;
}

/* The peer's reconnection ends the case, so the other partitions are merged first. */
void withdraw_tell(struct mesh *m)
{
	struct late *c = &m->late;
	const struct partset due = partset_without(c->withdrawn, &c->told);
	PARTSET_EACH (p, &c->open) {
		if (!partset_has(&c->withdrawn, p) && !partset_has(&m->paused, p))
			return;
	}
	if (partset_is_empty(&due))
		return;
	struct buf *out = link_out(c->link);
	const size_t begin = peer_begin(out, PEER_UNSENT_SAVED);
	PARTSET_EACH (p, &due) {
		wire_put_u8(out, p);
		wire_put_vector(out, stored_get(&c->saved[p]));
		wire_put_u8(out, must_save(m, p));
		note_dropped(c, p);
	}
	wire_end_section(out, begin);
	c->told = c->withdrawn;
}

bool withdraw_is_outdated(const struct mesh *m)
{
	const struct late *c = &m->late;
	PARTSET_EACH (p, &c->withdrawn) {
		if (terms_is_peer_late(m, c->link, p) &&
		    !stored_includes(&c->saved[p], &c->link->report.latest[p]))
			return true;
	}
	return false;
}

void withdraw_end_case(struct mesh *m)
{
	struct late *c = &m->late;
	free_vectors(c->saved);
	c->withdrawn = c->told = (struct partset){ 0 };
}

/* ---- the late node ---- */

void withdraw_on_saved(struct mesh *m, struct peer_link *l, struct wire *in)
{
	while (in->left > 0) {
		struct vector v;
		const unsigned p = wire_u8(in);
		if (wire_vector(in, &v))
			stored_set(&l->saved[p], &v);
		if (wire_u8(in) != 0)
			partset_add(&l->unsaved, p);
		if (in->is_bad || !terms_is_own_late(m, l, p))
			continue;
		partset_add(&m->late.to_replace, p);
		parts_withdraw(m, p, &v, stored_get(&l->report.latest[p]));
	}
}

/* It needs no knowledge of the withdrawal, which an earlier gossip process may have begun. */
void withdraw_note_vector(struct mesh *m, unsigned p, const struct vector *v)
{
	if (vector_term(v) > vector_term(stored_get(&m->partition[p].applied)))
		partset_remove(&m->late.to_replace, p);
	if (!terms_apply(m) || partset_has(&m->primary.active, p) ||
	    !vector_is_late(stored_get(&m->partition[p].fed), v))
		return;
	stored_free(&m->partition[p].fed);
	m->partition[p].own_last = 0;
	partset_remove(&m->written, p);
	m->late.has_withdrawn = true;
	m->late.withdrawn_shard = m->partition[p].channel->shard;
}

bool withdraw_has_ended(struct mesh *m)
{
	if (!m->late.has_withdrawn)
		return false;
	for (unsigned i = 0; i < m->links; i++) {
		PARTSET_EACH (p, &m->link[i]->report.behind) {
			if (terms_saved(m, m->link[i], p) != NULL)
				return false;
		}
	}
	m->late.has_withdrawn = false;
	return true;
}

void withdraw_close_link(struct peer_link *l)
{
	free_vectors(l->saved);
}
