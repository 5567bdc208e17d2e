/* Strong mode: decides when a replica's writes go to the redo file, and where that segment ends. */
#include "sync/causal/overflow.h"

#include "sync/causal/pending.h"
#include "sync/causal/replace.h"
#include "sync/prefix/intake.h"
#include "sync/prefix/redo.h"

static bool has_exactly_a_cut(const struct mesh *m)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (!stored_includes(&m->held.safe.of[p], &m->partition[p].fed))
			return false;
	}
	return m->consensus->log.reached != 0 && replace_is_fed(m);
}

void overflow_step(struct mesh *m)
{
	const struct cut_log *log = &m->consensus->log;
	const struct pending *pending = &m->causal->pending;
	if (pending->needs_reset)
		return;
	if (m->held.bytes > pending->limit &&
	    (pending->is_full || !pending_is_ready(m) || m->held.bytes > ROUND_BYTES_MAX))
		(void)intake_prepare_copy(m);
	if (m->redo.is_open && has_exactly_a_cut(m))
		(void)redo_seal(m, (struct cut_id){ log->term, log->reached },
				slice_of_buf(&m->causal->libraries.reached));
}
