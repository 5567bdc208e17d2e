/* Ranks the members by replica-priority.
 *
 * Invariant: a node ranks itself by what it has announced. Otherwise two nodes could each wait for
 * the other to take over.
 */
#include "primary/primary.h"

#include "placement/placement-local.h"
#include "placement/placement.h"
#include "state/lookup.h"

/* Ranks a node that cannot search behind those that can, and keeps the order among its like. */
enum { SEARCH_PENALTY = 1000 * 1000 * 1000 };

void priority_announce(struct mesh *m)
{
	struct mesh_preferences *own = &m->primary.stance.preferences;
	*own = m->primary.preferences;
	if (m->primary.host.cannot_search && !own->is_barred)
		own->priority =
			(uint32_t)num_min(mesh_replica_priority(own) + (uint64_t)SEARCH_PENALTY,
					  MESH_PRIORITY_MAX);
}

static uint32_t setting_of(const struct mesh *m, unsigned node_id)
{
	if (node_id == m->self.node_id)
		return mesh_replica_priority(&m->primary.stance.preferences);
	const struct peer *peer = members_peer(m, node_id);
	return peer != NULL ? mesh_replica_priority(&peer->primary.preferences) : 0;
}

uint32_t priority_rank(const struct mesh *m, unsigned node_id)
{
	const uint32_t setting = setting_of(m, node_id);
	return setting != 0 ? MESH_PRIORITY_MAX - setting + 1 : 0;
}

static bool is_owner(const struct mesh *m, unsigned p, unsigned node_id)
{
	return m->ownership.factor == 0 ||
	       placement_owns(&m->ownership.placement, p, ownership_copies(m, p), node_id);
}

/* Returns true if the member holds the partition for good, and is willing to lead it. */
static bool is_candidate(const struct mesh *m, unsigned p, const struct member *row)
{
	return row->state == MEMBER_ACTIVE && setting_of(m, row->node_id) != 0 &&
	       is_owner(m, p, row->node_id);
}

bool priority_has_candidate(const struct mesh *m, unsigned p)
{
	const struct member_table *table = &m->members.table;
	for (unsigned i = 0; i < table->rows; i++) {
		if (is_candidate(m, p, &table->row[i]))
			return true;
	}
	return false;
}

bool priority_bars(const struct mesh *m, unsigned p, unsigned node_id)
{
	if (setting_of(m, node_id) != 0)
		return false;
	if (priority_has_candidate(m, p))
		return true;
	/* All are barred. That prevents a failover, but not a first election, a leave or a move. */
	const struct member *leader = members_row(m, leader_of(m, p)->node_id);
	return leader != NULL && leader->state == MEMBER_ACTIVE && m->ownership.factor == 0;
}

bool priority_bars_all_heard(const struct mesh *m, unsigned p)
{
	const struct voters *voters = &m->members.table.vote_state.voters;
	bool has_owner = is_owner(m, p, m->self.node_id);
	if (has_owner && !priority_bars(m, p, m->self.node_id))
		return false;
	for (unsigned i = 0; i < m->links; i++) {
		const unsigned node_id = m->link[i]->peer->node_id;
		if (m->consensus != NULL && voters->term != 0 && !voters_have(voters, node_id))
			continue;
		if (elapsed_us(m, m->link[i]->stream->received_us) >= SILENCE_US ||
		    !is_owner(m, p, node_id))
			continue;
		if (!priority_bars(m, p, node_id))
			return false;
		has_owner = true;
	}
	return has_owner;
}
