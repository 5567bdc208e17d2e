/* Decides when a member may change its placement rule, and then take writes again (ADR 117).
 *
 * The moved keys of the member with the most recent data replace those of all others
 * (crdt/relocate.c), which would undo a write to an earlier copy. So only members with the old rule
 * take writes during a change. The supervisor records the change before it rewrites the files.
 *
 * The member that changes last must have all writes. So a node changes only once its own writes are
 * with every member that still has the old rule. A graceful stop usually records that. Otherwise
 * the next start postpones the change: the node runs with the old rule and refuses writes, until it
 * can record it and restart.
 *
 * Invariant: a member with the old rule has the writes of all that have changed. A node that has
 * moved keys refuses writes until it is linked to every member, which shows that all have its
 * rule, and has merged the relocations of each. With one writer that holds even if no key moves,
 * and the node does not lead meanwhile: it would succeed a primary whose writes it cannot get.
 */
#include "mesh-local.h"

#include "bulkhead/base/colocate.h"
#include "bulkhead/crdt/relocate.h"
#include "membership/membership.h"
#include "state/lookup.h"
#include "transport/transport.h"
#include "util/util.h"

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
				    *theirs = peer_latest(l, p);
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
	if (change->rule_hash % 2 == 0 || !channels_have_reported(m))
		return;
	if (is_complete(m)) {
		*change = (struct rule_change){ 0 };
		m->members.version++;
		events_log(m, false, "all members have the new colocate rule");
	} else if (change->refuses_writes != (m->primary.is_on || knows_of_moved_keys(m))) {
		change->refuses_writes = !change->refuses_writes;
		m->members.version++;
	}
}

/* ---- before the change ---- */

static bool has_own_writes(const struct mesh *m, const struct peer *peer)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct worker_channel *channel = &m->channel[i];
		const uint64_t end = load_acquire(&channel->page->replica.committed_own);
		const bool has_written = channel->scanned < end ||
					 partset_next(&m->written, channel->first) < channel->end;
		if (!channel->is_ready || (has_written && peer->acked[i] < end))
			return false;
	}
	return true;
}

static bool has_delivered(const struct mesh *m)
{
	const struct members *ms = &m->members;
	for (unsigned i = 1; i < ms->table.rows; i++) {
		const struct peer *peer = ms->peer[i];
		if (!member_is_removed(&ms->table.row[i]) &&
		    (peer == NULL || !(peer->has_other_rule || has_own_writes(m, peer))))
			return false;
	}
	return true;
}

bool rule_change_is_postponed(const struct mesh *m)
{
	const struct rule_change *change = &m->members.table.rule_change;
	return change->rule_hash % 2 == 0 && change->refuses_writes;
}

void rule_change_step(struct mesh *m)
{
	struct rule_change *change = &m->members.table.rule_change;
	const struct mesh_host *host = &m->primary.host;
	const bool has_ended = host->is_stopping && host->has_no_proxy && m->consensus == NULL &&
			       change->rule_hash == 0 && members_count(m) > 1;
	if ((has_ended || change->rule_hash == RULE_POSTPONED) && has_delivered(m)) {
		change->rule_hash = RULE_MAY_CHANGE;
		m->members.version++;
	}
	/* Asks the supervisor to restart. It knows the new rule. */
	if (change->rule_hash == RULE_MAY_CHANGE && change->refuses_writes && members_are_saved(m))
		memcpy(m->rule_to_adopt, colocate_current.value, sizeof(m->rule_to_adopt));
}
