/* The store gives dots to the writes of all partitions of a shard or of none, by MEMBERSHIP_PLAIN.
 *
 * Invariant: while that is set, each partition is plain or has an empty vector.
 */
#include "plain/plain.h"

#include "bulkhead/base/panic.h"
#include "merge/merge.h"
#include "object/object-local.h"
#include "object/stamps.h"

void form_set_plain(struct replica *r, bool is_plain)
{
	const unsigned others =
		replicated_membership(r->sh) & ~(MEMBERSHIP_PLAIN | MEMBERSHIP_SHED);
	replica_mut_membership(r, others | is_plain * MEMBERSHIP_PLAIN);
	r->shedding = (struct shedding){ .partition = r->first };
}

void form_keep_metadata(struct replica *r)
{
	if (!replicated_keeps_metadata(r->sh))
		form_set_plain(r, false);
}

/* The write has been made without dots, so a partition that was never written becomes plain. */
bool form_prepare_write(struct replica *r, unsigned partition)
{
	if (replica_is_plain(r, partition))
		return true;
	if (replicated_keeps_metadata(r->sh))
		return false;
	BH_ASSERT(replicated_vector(r->sh, partition)->count == 0);
	const struct span term = term_span(term_in_form(TERM_WITH_FORM, true));
	record_span(r, partition, &term);
	return true;
}

enum refusal form_follow(struct replica *r, unsigned partition)
{
	audit_cancel(r, partition);
	return replica_is_plain(r, partition) ? REFUSAL_NONE : REFUSAL_DIVERGED;
}
