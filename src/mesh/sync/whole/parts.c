/* Tells whether this node has a part of a cut without the others (state/whole.h).
 *
 * Each node knows the parts of all cuts that it has a part of, as one vector per partition. The
 * primary finds them in its backlogs, and each message of its live stream ends at a cut. Repair works
 * per partition, so after a replay, a state or a gap in the stream the receiver asks the sender for
 * its vectors. The answer waits for a cut with all that the sender had by then.
 *
 * A node that has diverged drops its unsent transactions partition by partition (sync/diverged/).
 * So from the first on, the successor's term counts as a part in each of those partitions.
 *
 * A primary of release 0.4.0 marks only the parts of transactions, and only those stay together.
 *
 * Invariant: if the node is not torn, and no shard has lost a durable part of its WAL before this
 * process started, then `fed` without the deferred writes is a cut.
 */
#include "sync/whole/parts.h"

#include "sync/diverged/terms.h"
#include "transport/channel.h"
#include "util/events.h"

/* Between two requests to a peer; and before one that only a debt calls for. */
enum { ASK_US = 2 * BATCH_US, COMPARE_US = 4 * TICK_US };

/* The flags of PEER_PARTS. */
enum { FLAG_IS_UNKNOWN = 1, FLAG_MAY_UNDO = 2 };

bool parts_apply(const struct mesh *m)
{
	return has_sole_primary(m) && m->causal == NULL;
}

static bool is_in_debt(const struct parts *parts)
{
	return parts->is_unknown || !partset_is_empty(&parts->needed.open);
}

bool parts_are_torn(const struct mesh *m)
{
	bool is_torn = is_in_debt(&m->parts) || m->undo.stage == UNDO_RESTORING;
	for (unsigned i = 0; i < m->links; i++)
		is_torn |= m->link[i]->parts.has_fed;
	return is_torn && parts_apply(m);
}

bool parts_are_stuck(const struct mesh *m)
{
	return (m->undo.stage == UNDO_VOID || m->undo.stage == UNDO_NO_FILE) && parts_are_torn(m) &&
	       !FAULT_BREAKS("whole.stuck");
}

/* Returns true if the node may yet lose writes, by a rollback or a replacement. */
static bool may_undo(const struct mesh *m)
{
	return undo_is_open(m) || parts_are_stuck(m);
}

struct partset parts_lacking(const struct mesh *m)
{
	bool is_unnamed = m->parts.is_unknown;
	for (unsigned i = 0; i < m->links; i++)
		is_unnamed |= m->link[i]->parts.has_fed;
	return is_unnamed || m->undo.stage == UNDO_RESTORING ? partset_all() : m->parts.unapplied;
}

static void set_free(struct part_set *set)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		stored_free(&set->of[p]);
	set->open = (struct partset){ 0 };
}

void parts_free(struct mesh *m)
{
	set_free(&m->parts.needed);
	set_free(&m->parts.staged);
}

void parts_recheck(struct mesh *m, unsigned p)
{
	partset_add(&m->parts.needed.open, p);
	partset_add(&m->parts.unapplied, p);
}

static void need(struct mesh *m, unsigned p, const struct vector *v)
{
	stored_join(&m->parts.needed.of[p], v);
	m->parts.changed[p] = ++m->parts.version;
	parts_recheck(m, p);
}

/* ---- this node's writes ---- */

void parts_note_delta(struct mesh *m, unsigned p, const struct span *span)
{
	struct parts *parts = &m->parts;
	if (!parts_apply(m))
		return;
	stored_add(&parts->needed.of[p], span);
	parts->changed[p] = ++parts->version;
}

void parts_assume(struct mesh *m, unsigned first, unsigned end)
{
	for (unsigned p = first; p < end && parts_apply(m); p++)
		need(m, p, stored_get(&m->partition[p].applied));
}

void parts_note_replacement(struct mesh *m, unsigned p, const struct vector *dropped,
			    const struct vector *replacement, const struct partset *others)
{
	const struct vector *needed = stored_get(&m->parts.needed.of[p]);
	struct vector kept;
	if (!parts_apply(m))
		return;
	vector_copy(&kept, replacement);
	for (const struct span *s = needed->span; s < needed->span + needed->count; s++) {
		if (!vector_covers_span(dropped, s))
			(void)vector_add(&kept, s);
	}
	stored_free(&m->parts.needed.of[p]);
	need(m, p, &kept);
	const struct vector term = { 1, { term_span(vector_term(replacement)) } };
	PARTSET_EACH (other, others)
		need(m, other, &term);
}

/* ---- a peer's writes ---- */

void parts_on_part(struct peer_link *l, const struct delta *delta)
{
	stored_add(&l->parts.theirs.of[delta->partition], &delta->span);
	partset_add(&l->parts.theirs.open, delta->partition);
}

void parts_note_disorder(struct peer_link *l)
{
	l->parts.must_ask = true;
}

static bool awaits_answer(const struct peer_link *l)
{
	return l->parts.must_ask || l->parts.is_asking;
}

bool parts_may_include(const struct peer_link *l, const struct delta *delta)
{
	return awaits_answer(l) || l->parts.is_unknown ||
	       vector_covers(stored_get(&l->parts.theirs.of[delta->partition]), delta->span.last);
}

bool parts_have_arrived(const struct mesh *m, const struct peer_link *l)
{
	const struct part_set *theirs = &l->parts.theirs;
	PARTSET_EACH (p, &theirs->open) {
		if (!stored_includes(&m->partition[p].fed, &theirs->of[p]))
			return false;
	}
	return !awaits_answer(l) && !l->parts.is_unknown;
}

bool parts_are_named(const struct peer_link *l)
{
	return !awaits_answer(l);
}

bool parts_are_confined(const struct mesh *m, const struct peer_link *l, unsigned p)
{
	for (unsigned other = 0; other < BH_PARTITIONS; other++) {
		if (other != p &&
		    !stored_includes(&m->partition[other].applied, &l->parts.theirs.of[other]))
			return false;
	}
	return !awaits_answer(l) && !l->parts.is_unknown;
}

void parts_stage(struct mesh *m, struct peer_link *l)
{
	struct part_set *theirs = &l->parts.theirs, *staged = &m->parts.staged;
	PARTSET_EACH (p, &theirs->open)
		stored_join(&staged->of[p], stored_get(&theirs->of[p]));
	partset_join(&staged->open, &theirs->open);
	theirs->open = (struct partset){ 0 };
	l->parts.has_deferred = false;
}

bool parts_are_merged(const struct mesh *m)
{
	PARTSET_EACH (p, &m->parts.staged.open) {
		if (!stored_includes(&m->partition[p].applied, &m->parts.staged.of[p]))
			return false;
	}
	return true;
}

void parts_commit(struct mesh *m)
{
	struct part_set *staged = &m->parts.staged;
	PARTSET_EACH (p, &staged->open) {
		need(m, p, stored_get(&staged->of[p]));
		stored_free(&staged->of[p]);
	}
	staged->open = (struct partset){ 0 };
}

void parts_abort(struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		partset_join(&m->link[i]->parts.theirs.open, &m->parts.staged.open);
		m->link[i]->parts.has_deferred = false;
	}
	set_free(&m->parts.staged);
}

/* The workers have got writes of the peer, whether or not those were whole. */
static void incur(struct mesh *m, struct peer_link *l)
{
	struct part_set *theirs = &l->parts.theirs;
	PARTSET_EACH (p, &theirs->open)
		need(m, p, stored_get(&theirs->of[p]));
	theirs->open = (struct partset){ 0 };
	m->parts.is_unknown |= l->parts.is_unknown;
	l->parts.has_fed = awaits_answer(l);
}

/* Parts that only a failed primary had may never come. What a primary has is whole by definition,
 * so its vectors replace the debt. */
void parts_forgive(struct mesh *m)
{
	struct parts *parts = &m->parts;
	PARTSET_EACH (p, &parts->needed.open) {
		stored_set(&parts->needed.of[p], stored_get(&m->partition[p].fed));
		parts->changed[p] = ++parts->version;
	}
	parts->needed.open = (struct partset){ 0 };
	parts->is_complete &= !parts->is_unknown;
	parts->is_unknown = false;
}

void parts_start_over(struct mesh *m)
{
	struct parts *parts = &m->parts;
	parts_free(m);
	parts->unapplied = (struct partset){ 0 };
	parts->is_complete = parts->is_unknown = false;
	for (unsigned i = 0; i < m->links; i++) {
		m->link[i]->parts.has_fed = false;
		parts_note_disorder(m->link[i]);
	}
}

/* This node may have begun to drop its unsent writes, under an earlier process or primary. */
static void await_terms(const struct mesh *m, struct peer_link *l)
{
	PARTSET_EACH (p, &l->report.behind) {
		if (!terms_has_diverged(m, l, p))
			continue;
		const struct span term = term_span(vector_term(stored_get(&l->report.latest[p])));
		stored_add(&l->parts.theirs.of[p], &term);
		partset_add(&l->parts.theirs.open, p);
	}
}

void parts_on_answer(struct mesh *m, struct peer_link *l, struct wire *in)
{
	struct link_parts *own = &l->parts;
	if (!wire_require(in, own->is_asking))
		return;
	own->is_asking = false;
	const unsigned flags = wire_u8(in);
	own->has_answered = true;
	own->is_unknown = (flags & FLAG_IS_UNKNOWN) != 0;
	own->may_undo = (flags & FLAG_MAY_UNDO) != 0;
	while (in->left > 0) {
		struct vector v;
		const unsigned p = wire_u8(in);
		if (!wire_vector(in, &v))
			return;
		stored_set(&own->theirs.of[p], &v);
		partset_add(&own->theirs.open, p);
	}
	if (!own->is_comparing)
		return;
	await_terms(m, l);
	own->theirs.open = partset_all();
	own->has_fed = true;
	parts_forgive(m);
}

static void ask(struct mesh *m, struct peer_link *l)
{
	struct link_parts *own = &l->parts;
	const bool compares = is_in_debt(&m->parts) && l->primary.has_arrived &&
			      !partset_is_empty(&l->primary.stance.writing) &&
			      l->report.has_arrived && channels_have_reported(m) &&
			      elapsed_us(m, own->asked_us) > COMPARE_US;
	const bool may_know_more = (own->is_unknown || own->may_undo || may_undo(m)) &&
				   elapsed_us(m, own->asked_us) > COMPARE_US;
	if (own->is_asking || !(own->must_ask || compares || may_know_more))
		return;
	if (elapsed_us(m, own->asked_us) < ASK_US) {
		wake_in(m, ASK_US - elapsed_us(m, own->asked_us));
		return;
	}
	wire_end_section(link_out(l), peer_begin(link_out(l), PEER_PARTS_ASK));
	own->must_ask = false;
	own->is_asking = true;
	own->asked_us = m->now.mono_us;
	own->is_comparing = compares;
}

/* ---- answering ---- */

void parts_on_ask(const struct mesh *m, struct peer_link *l, struct wire *in)
{
	if (!wire_require(in, l->parts.answer == ANSWER_NONE))
		return;
	l->parts.answer = ANSWER_AWAITS_CUT;
	for (unsigned i = 0; i < m->self.shards; i++)
		l->parts.awaited[i] = load_acquire(&m->channel[i].page->replica.committed);
}

/* A shard that is down has all its parts in the backlog, or else those are lost (push.c). */
static bool has_reached(const struct worker_channel *channel, uint64_t cut, uint64_t awaited)
{
	if (!channel->is_ready)
		return !channel->crash.is_stopped || !channel->has_reported ||
		       channel->scanned >= channel->crash.backlog_end;
	return cut >= awaited && channel->scanned >= cut;
}

static bool have_all_reached(struct mesh *m, const struct link_parts *own)
{
	for (unsigned i = 0; i < m->self.shards && parts_apply(m); i++) {
		if (!has_reached(&m->channel[i], m->live_cuts.latest[i], own->awaited[i])) {
			wake_in(m, BATCH_US);
			return false;
		}
	}
	return true;
}

static void answer(struct mesh *m, struct peer_link *l)
{
	struct link_parts *own = &l->parts;
	struct parts *parts = &m->parts;
	if (own->answer == ANSWER_NONE || !have_all_reached(m, own))
		return;
	if (!parts->is_complete)
		parts_assume(m, 0, BH_PARTITIONS);
	parts->is_complete = parts_apply(m);
	struct buf *out = link_out(l);
	const size_t begin = peer_begin(out, PEER_PARTS);
	wire_put_u8(out, parts->is_unknown * FLAG_IS_UNKNOWN | may_undo(m) * FLAG_MAY_UNDO);
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (parts->changed[p] <= own->sent_version)
			continue;
		wire_put_u8(out, p);
		wire_put_vector(out, stored_get(&parts->needed.of[p]));
	}
	wire_end_section(out, begin);
	own->sent_version = parts->version;
	own->answer = ANSWER_NONE;
}

/* ---- the steps ---- */

/* A torn node leads only if it cannot roll back (undo.c), and then only by force. */
static void review_loss(struct mesh *m)
{
	struct parts *parts = &m->parts;
	const bool leads = parts_apply(m) && !partset_is_empty(&m->primary.active);
	if (leads && !parts->is_settled && is_in_debt(parts)) {
		events_log(
			m, true,
			"this node is the primary, and may have half of a transaction: no member "
			"that it hears has the rest");
		parts->lost_us = m->now.mono_us;
	}
	parts->is_settled = leads && (parts->is_settled || !parts_are_torn(m));
}

static void review_debt(struct mesh *m)
{
	struct part_set *needed = &m->parts.needed;
	PARTSET_EACH (p, &needed->open) {
		if (stored_includes(&m->partition[p].fed, &needed->of[p]))
			partset_remove(&needed->open, p);
	}
	review_loss(m);
	if (!parts_apply(m) || !partset_is_empty(&m->primary.active))
		parts_forgive(m);
	PARTSET_EACH (p, &m->parts.unapplied) {
		if (stored_includes(&m->partition[p].applied, &needed->of[p]))
			partset_remove(&m->parts.unapplied, p);
	}
}

void parts_step(struct mesh *m, bool may_answer)
{
	m->parts.is_complete &= parts_apply(m);
	for (unsigned i = 0; i < m->links; i++) {
		if (may_answer && m->link[i]->members_version != 0)
			answer(m, m->link[i]);
		if (m->link[i]->parts.has_fed)
			incur(m, m->link[i]);
	}
	review_debt(m);
	for (unsigned i = 0; i < m->links; i++) {
		if (parts_apply(m) && m->link[i]->members_version != 0)
			ask(m, m->link[i]);
	}
}

void parts_close_link(struct mesh *m, struct peer_link *l)
{
	if (l->parts.has_fed)
		incur(m, l);
	m->parts.is_unknown |= l->parts.has_fed;
	set_free(&l->parts.theirs);
}
