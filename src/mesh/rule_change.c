/* Decides when a member that has changed its placement rule may take writes again (ADR 117).
 *
 * The moved keys of the member with the most recent data replace those of all others
 * (crdt/relocate.c), which would undo a write to an earlier copy. So only members with the old rule
 * take writes during a change. The supervisor records the change before it rewrites the files.
 *
 * Invariant: a node that has moved keys refuses writes until it is linked to every member, which
 * shows that all have its rule, and has merged the relocations of each.
 */
#include "rule_change.h"

#include "bulkhead/crdt/relocate.h"
#include "membership/members.h"
#include "state/lookup.h"
#include "transport/channel.h"
#include "util/events.h"

static bool has_moved_keys(const struct stored_vector *stored)
{
	const struct vector *v = stored_get(stored);
	for (const struct span *s = v->span; s < v->span + v->count; s++) {
		if (span_is_relocation(s) && relocation_has_keys(s))
			return true;
	}
	return false;
}

static bool knows_of_moved_keys(const struct mesh *m)
{
	bool knows = false;
	for (unsigned p = 0; p < BH_PARTITIONS && !knows; p++) {
		knows = has_moved_keys(&m->partition[p].applied);
		for (unsigned i = 0; i < m->links; i++)
			knows |= has_moved_keys(&m->link[i]->report.latest[p]);
	}
	return knows;
}

static bool has_relocations_of(const struct mesh *m, const struct peer_link *l)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		const struct vector *own = stored_get(&m->partition[p].applied),
				    *theirs = stored_get(&l->report.latest[p]);
		if (!l->report.has_arrived || report_shard(l, p)->is_stalled)
			return false;
		for (const struct span *s = theirs->span; s < theirs->span + theirs->count; s++) {
			if (span_is_relocation(s) && !vector_covers_span(own, s) &&
			    partset_has(&m->ownership.wants, p))
				return false;
		}
	}
	return true;
}

static bool is_complete(const struct mesh *m)
{
	unsigned members = 1;
	for (unsigned i = 0; i < m->links; i++)
		members += has_relocations_of(m, m->link[i]);
	return members > m->links && members >= members_count(m);
}

void rule_change_tick(struct mesh *m)
{
	struct rule_change *change = &m->members.table.rule_change;
	if (change->rule_hash == 0 || !channels_have_reported(m))
		return;
	if (is_complete(m)) {
		*change = (struct rule_change){ 0 };
		m->members.version++;
		events_log(m, false, "all members have the new colocate rule");
	} else if (change->refuses_writes != knows_of_moved_keys(m)) {
		change->refuses_writes = !change->refuses_writes;
		m->members.version++;
	}
}
