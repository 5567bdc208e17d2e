/* Keeps the history of a former primary and that of its successor apart (crdt/term.h).
 *
 * A node with the later term takes no delta or state of a node that has diverged. That node takes
 * the later term only with a copy that replaces its own, or it would no longer look diverged.
 *
 * Invariant: a vector with a term has no write of an earlier term but those that the term's primary
 * had before it wrote. Deltas without operations are the exception.
 */
#include "sync/diverged/diverged.h"

#include "bulkhead/mesh/unsent.h"
#include "membership/membership.h"
#include "transport/transport.h"

bool terms_apply(const struct mesh *m)
{
	return m->primary.is_on && m->consensus == NULL;
}

uint64_t mesh_term_ms(const struct mesh *m)
{
	uint64_t latest_ms = 0;
	for (unsigned p = 0; p < BH_PARTITIONS && terms_apply(m); p++)
		latest_ms = num_max(latest_ms, m->members.table.primary[p].since_ms);
	return latest_ms;
}

bool terms_peer_has_diverged(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return terms_apply(m) &&
	       vector_has_diverged(peer_latest(l, p), stored_get(&m->partition[p].fed));
}

bool terms_has_diverged(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return terms_apply(m) &&
	       vector_has_diverged(stored_get(&m->partition[p].fed), peer_latest(l, p));
}

bool terms_withhold(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return terms_has_diverged(m, l, p) ||
	       (terms_apply(m) &&
		vector_has_diverged(stored_get(&m->partition[p].applied), peer_latest(l, p)));
}

/* Workers that may still write can have more than `fed` shows. */
static bool may_be_writing(const struct mesh *m, unsigned p)
{
	return partset_has(&m->primary.stance.writing, p);
}

static bool holds_vector(const struct mesh *m, unsigned p, const struct vector *v)
{
	const struct vector *fed = stored_get(&m->partition[p].fed);
	return terms_apply(m) && vector_term(v) > vector_term(fed) &&
	       (may_be_writing(m, p) || vector_has_diverged(fed, v));
}

bool terms_refuse_state(const struct mesh *m, unsigned p, const struct vector *v)
{
	const struct vector *fed = stored_get(&m->partition[p].fed);
	return holds_vector(m, p, v) || (terms_apply(m) && vector_has_diverged(v, fed)) ||
	       (m->consensus == NULL && vectors_have_forked(v, fed));
}

/* A node that is behind both would diverge itself if it took the unsent writes. But a primary may
 * have a lower term than a peer, until it has heard of that peer (find_term()). */
static bool has_diverged_from_third(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	if (!terms_apply(m) || partset_has(&l->primary.stance.writing, p))
		return false;
	for (unsigned i = 0; i < m->links; i++) {
		if (reach_hears(m, m->link[i]) &&
		    vector_has_diverged(peer_latest(l, p), peer_latest(m->link[i], p)))
			return true;
	}
	return false;
}

bool terms_differ(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	return terms_refuse_state(m, p, peer_latest(l, p)) || has_diverged_from_third(m, l, p);
}

/* Two datasets that have met share no write. After the first delta of a replay they would, and the
 * one with the lower term would seem to have diverged. */
bool terms_forbid_replay(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	const struct vector *fed = stored_get(&m->partition[p].fed);
	const struct vector *theirs = peer_latest(l, p);
	return terms_apply(m) && vector_term(fed) != vector_term(theirs) &&
	       vector_is_foreign(theirs, fed) && vector_is_foreign(fed, theirs);
}

bool terms_hold_delta(const struct mesh *m, const struct delta *delta)
{
	const unsigned p = delta->partition;
	const struct vector *fed = stored_get(&m->partition[p].fed);
	const uint64_t term = span_term(&delta->span);
	if (term == 0)
		return false;
	return (vector_is_plain(fed) && !term_is_plain(term)) ||
	       (terms_apply(m) && (may_be_writing(m, p) || !vector_includes(&delta->context, fed)));
}

/* A plain partition takes only its next delta. Elsewhere a delta without operations changes no
 * data, and one without a context is of a node that joins. */
bool terms_refuse_delta(const struct mesh *m, const struct delta *delta)
{
	const struct vector *fed = stored_get(&m->partition[delta->partition].fed);
	const uint64_t term = vector_term(fed);
	if (term_is_plain(term))
		return m->consensus == NULL && !vector_includes(&delta->context, fed);
	return term != 0 && vector_term(&delta->context) < term && terms_apply(m) &&
	       (delta->form != DELTA_WHOLE || delta->ops.len > 0) && delta->context.count > 0;
}

/* ---- marking ---- */

/* Returns the least term that tells the partition's history from any other, or 0. After a handover
 * it needs none, since the successor has every write. But if that happened on one side of a split,
 * and the other side had a failover, the winning record may have the lower term in its vector. A
 * peer with the same term can have other writes if either node was restored from a backup. */
static uint64_t least_term(const struct mesh *m, unsigned p, uint64_t of_record)
{
	const struct leadership_record *record = &m->members.table.primary[p];
	const struct vector *fed = stored_get(&m->partition[p].fed);
	const uint64_t marked = vector_term(stored_get(&m->partition[p].applied));
	uint64_t term = 0;
	if (m->consensus != NULL)
		return 0;
	if (!partset_has(&m->primary.active, p))
		return record->reason == REASON_FIRST || reason_is_handover(record->reason)
			       ? 0
			       : of_record;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (!partset_has(&l->report.behind, p) ||
		    l->primary.rank[p] != leadership_rank(record))
			continue;
		const struct vector *v = peer_latest(l, p);
		const uint64_t theirs = vector_term(v);
		if (theirs > marked ||
		    (theirs == marked && term_is_plain(marked) && !vector_includes(fed, v)))
			term = num_max(term, num_max(of_record, theirs + 1));
	}
	return term;
}

/* Returns the term that the partition needs, or 0. Its form changes only while it is written. */
static uint64_t find_term(const struct mesh *m, struct form_policy *policy, unsigned p)
{
	const struct leadership_record *record = &m->members.table.primary[p];
	const struct vector *applied = stored_get(&m->partition[p].applied);
	const uint64_t marked = vector_term(applied);
	const bool has_form =
		m->members.table.protocol >= PEER_VERSION_5 || marked >= TERM_WITH_FORM;
	const uint64_t of_record = term_of_record(record->term, record->node_id, has_form);
	const bool is_plain = partset_has(&m->primary.writable, p) ? forms_choose(m, policy, p)
								   : term_is_plain(marked);
	uint64_t term = least_term(m, p, of_record);
	if (is_plain != term_is_plain(marked))
		term = num_max(term, num_max(of_record, marked + 1));
	if (term <= marked || term >= TERM_MAX || applied->count >= VECTOR_SPANS_MAX - 1 ||
	    !m->partition[p].channel->has_reported)
		return 0;
	return term >= TERM_WITH_FORM ? term_in_form(term, is_plain) : term;
}

/* A request is repeated only after a poll has shown that the worker has not carried it out. */
struct partset terms_mark(struct mesh *m, const struct partset *partitions)
{
	struct partset unmarked = { 0 };
	struct form_policy policy = forms_policy(m);
	for (unsigned i = 0; i < m->self.shards; i++) {
		struct worker_channel *channel = &m->channel[i];
		const bool may_ask = channel->is_ready && !channel->is_marking;
		PARTSET_RANGE (p, partitions, channel->first, channel->end) {
			const uint64_t term = find_term(m, &policy, p);
			if (term == 0)
				continue;
			partset_add(&unmarked, p);
			if (!may_ask)
				continue;
			buf_clear(&channel->chunk);
			wire_put_u8(&channel->chunk, p);
			wire_put_varint(&channel->chunk, term);
			channel_put(channel, WORKER_TERM, slice_of_buf(&channel->chunk));
			channel->is_marking = channel->wants_poll = true;
		}
	}
	return unmarked;
}

/* A term that was held is tried again, since the workers may be fenced by now. */
void terms_tick(struct mesh *m)
{
	for (unsigned i = 0; i < m->links && terms_apply(m); i++) {
		struct peer_link *l = m->link[i];
		PARTSET_EACH (p, &l->report.behind) {
			if (fifo_len(&l->inbox.held[p]) > 0)
				partset_add(&m->releasable, p);
		}
	}
}
