/* Strong mode: the counterpart of truncating a log. Writes that a new primary lacks are
 * uncommitted, and merging cannot undo them, so a replica replaces each partition that may have
 * some by the primary's copy.
 *
 *   due ──the copy is in the redo file──▶ filed ──the load begins──▶ done
 *
 * Vectors can be compared only within the history of one primary: a node that leads twice extends
 * its span over its own uncommitted writes. So the test depends on the term of the replica's latest
 * cut:
 *
 *   the primary's own                    nothing differs, unless its placement rule has changed
 *   that of the primary's data (base)    the partitions that have more than the base
 *   any other, or the data is partial    those that differ from the base
 *
 * The last rule also holds for a restored node. Its backup may be of a cluster that was since
 * founded again, and has used the same terms.
 *
 * Invariant: `fed` is empty for a partition that is due, and no cut is reached while there is one.
 */
#include "sync/causal/causal.h"

#include "bulkhead/crdt/delta.h"
#include "bulkhead/crdt/relocate.h"
#include "sync/prefix/prefix.h"
#include "transport/transport.h"
#include "util/util.h"

bool replace_blocks(const struct mesh *m, unsigned p)
{
	return m->consensus != NULL &&
	       (!m->consensus->log.replacement.is_planned || replace_is_due(m, p));
}

bool replace_is_due(const struct mesh *m, unsigned p)
{
	return m->consensus != NULL && partset_has(&m->consensus->log.replacement.due, p);
}

bool replace_is_unfinished(const struct mesh *m, unsigned p)
{
	if (m->consensus == NULL)
		return false;
	const struct replacement *r = &m->consensus->log.replacement;
	return partset_has(&r->due, p) || partset_has(&r->filed, p);
}

bool replace_is_fed(const struct mesh *m)
{
	const struct replacement *r = &m->consensus->log.replacement;
	return r->is_planned && partset_is_empty(&r->due);
}

void replace_note_copy(struct mesh *m, unsigned p)
{
	if (!replace_is_due(m, p))
		return;
	partset_remove(&m->consensus->log.replacement.due, p);
	partset_add(&m->consensus->log.replacement.filed, p);
}

static void restart_feeding(struct mesh *m)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		struct mesh_partition *part = &m->partition[p];
		if (replace_is_due(m, p))
			stored_free(&part->fed);
		else
			stored_set(&part->fed, stored_get(&part->applied));
	}
	m->releasable = partset_all();
	m->is_repair_due = true;
	wake_in(m, 0);
}

void replace_reset(struct mesh *m)
{
	struct replacement *r = &m->consensus->log.replacement;
	partset_join(&r->due, &r->filed);
	r->filed = (struct partset){ 0 };
	restart_feeding(m);
}

void replace_note_loss(struct mesh *m)
{
	m->consensus->log.replacement = (struct replacement){ 0 };
	redo_discard(&m->redo);
	m->causal->pending.needs_reset = true;
}

/* Returns true if `own` has a relocation (crdt/relocate.c) that the base lacks. */
static bool is_relocated(const struct vector *own, const struct vector *base)
{
	for (const struct span *s = own->span; s < own->span + own->count; s++) {
		if (span_is_relocation(s) && !vector_covers_span(base, s))
			return true;
	}
	return false;
}

/* Sorts the partitions that have data by how they compare with the base. */
static bool compare(const struct mesh *m, struct wire *in, struct partset *ahead,
		    struct partset *different, struct partset *relocated)
{
	static const struct vector nothing;
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (is_relocated(stored_get(&m->partition[p].applied), &nothing))
			partset_add(relocated, p);
		if (stored_get(&m->partition[p].applied)->count > 0)
			partset_add(ahead, p);
	}
	*different = *ahead;
	while (in->left > 0) {
		struct vector base;
		const unsigned p = wire_u8(in);
		const struct vector *own = stored_get(&m->partition[p].applied);
		if (!wire_vector(in, &base))
			return false;
		if (!is_relocated(own, &base))
			partset_remove(relocated, p);
		if (!vector_includes(&base, own))
			continue;
		partset_remove(ahead, p);
		if (vector_includes(own, &base))
			partset_remove(different, p);
	}
	return !in->is_bad;
}

/* Data without a cut is the cluster's if the primary has it too. */
static bool is_foreign(const struct mesh *m, const struct partset *ahead)
{
	const struct link_report *report = &m->consensus->log.source->report;
	PARTSET_EACH (p, ahead) {
		if (!stored_includes(&report->latest[p], &m->partition[p].applied))
			return true;
	}
	return false;
}

void replace_plan(struct mesh *m)
{
	struct cut_log *log = &m->consensus->log;
	struct replacement *r = &log->replacement;
	struct partset ahead = { 0 }, relocated = { 0 }, different;
	if (r->is_planned || r->is_refused || log->source == NULL ||
	    !log->source->consensus.has_base || !log->is_known || log->led != 0 ||
	    m->causal->pending.needs_reset || !log->source->report.has_arrived || redo_is_in_use(m))
		return;
	struct wire in = wire_of(slice_of_buf(&log->source->consensus.base));
	const uint64_t base_term = wire_varint(&in);
	const bool is_partial = log_is_partial(m);
	if (!compare(m, &in, &ahead, &different, &relocated)) {
		connection_end(m, log->source->stream, PEER_BYE_FAILED,
			       "malformed message of type %u", PEER_BASE);
		return;
	}
	r->is_refused = log->cut.term == 0 && !is_partial && is_foreign(m, &ahead);
	r->is_planned = !r->is_refused;
	if (r->is_refused)
		events_log(m, true, OWN_DATA_ADVICE);
	const bool is_trusted = m->members.table.vote_state.recovery != RECOVERING_VOTES;
	const bool is_current = is_trusted && log->cut.term == log->term;
	if (r->is_refused || (is_current && partset_is_empty(&relocated)) ||
	    FAULT_BREAKS("strong.truncate"))
		return;
	r->due = is_trusted && log->cut.term == base_term && !is_partial ? ahead : different;
	if (!partset_is_empty(&r->due))
		events_log(
			m, false,
			"replacing %u partitions, which may hold writes that were never committed",
			partset_count(&r->due));
	restart_feeding(m);
}
