/* The cluster id, which tells two clusters with one name and one secret apart (ADR 86).
 *
 * The first membership hash that all members have reported becomes the proposal. That hash covers
 * their random instance numbers, and it is 0 while a member or a seed is not connected. The id
 * comes into force once every member has saved it. So members that lose contact with a node which
 * enforces an id cannot generate another.
 *
 * Invariant: only cluster-merge-data links two nodes with different ids. The lower one then stays.
 */
#include "membership/membership.h"

#include "transport/transport.h"
#include "util/util.h"

/* For the probes of a name to find its other nodes. */
enum { DISCOVERY_US = 30 * 1000 * 1000 };

/* A node without an id is bound by the first one that it has welcomed. */
static uint64_t expected_id(const struct mesh *m)
{
	uint64_t id = cluster_id_in_force(m->members.table.cluster_id);
	for (unsigned i = 0; i < m->connections && id == 0; i++) {
		const struct mesh_stream *s = m->connection[i];
		if (s->phase >= PHASE_WELCOME_SENT && !s->is_finished)
			id = s->cluster_id;
	}
	return id;
}

bool cluster_id_check(struct mesh *m, struct mesh_stream *s)
{
	uint64_t id = expected_id(m);
	if (id == 0 || s->cluster_id == 0 || id == s->cluster_id)
		return true;
	if (m->origins.merge_data || s->origins.merge_data) {
		if (!forms_admit_merge(m))
			connection_end(
				m, s, PEER_BYE_FAILED,
				"the cluster of node %u is converting its data for the merge",
				m->self.node_id);
		return !s->is_finished;
	}
	connection_end(m, s, PEER_BYE_REFUSED,
		       "foreign cluster with id " CLUSTER_ID_FORMAT
		       ": node %u belongs to cluster " CLUSTER_ID_FORMAT
		       "; during a cluster restore, restore every member. Otherwise check the "
		       "address, or set cluster-merge-data to unite both clusters",
		       s->cluster_id, m->self.node_id, id);
	return false;
}

static bool supersedes(uint64_t id, uint64_t other)
{
	if (id == 0 || other == 0)
		return id != 0;
	return id % 2 != other % 2 ? cluster_id_in_force(id) != 0 : id < other;
}

void cluster_id_adopt(struct mesh *m, uint64_t id)
{
	struct members *ms = &m->members;
	if (!supersedes(id, ms->table.cluster_id))
		return;
	ms->table.cluster_id = id;
	ms->version++;
	if (cluster_id_in_force(id) == 0)
		return;
	ms->saved_cluster_id = id; /* the members have its proposal on disk */
	ms->rows_version = ms->version;
	events_log(m, false, "the cluster id is " CLUSTER_ID_FORMAT, id);
}

static bool is_agreed(const struct mesh *m, uint64_t membership_hash)
{
	for (unsigned i = 0; i < m->links; i++) {
		if (m->link[i]->report.shard[0].membership_hash != membership_hash)
			return false;
	}
	return m->links > 0 && membership_hash != 0;
}

/* Nodes that share a name may first meet in separate groups. */
static bool may_find_more_members(const struct mesh *m)
{
	for (unsigned i = 0; i < m->addresses; i++) {
		if (m->address[i]->resolved > m->links + 1)
			return true;
	}
	return false;
}

static void propose(struct mesh *m, uint64_t membership_hash)
{
	struct members *ms = &m->members;
	if (!is_agreed(m, membership_hash))
		return;
	if (membership_hash != ms->agreed_hash)
		ms->agreed_us = m->now.mono_us;
	ms->agreed_hash = membership_hash;
	if (!may_find_more_members(m) || elapsed_us(m, ms->agreed_us) > DISCOVERY_US)
		cluster_id_adopt(m, membership_hash & ~1ull);
}

static bool is_saved_by_peers(const struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		if (m->link[i]->cluster_id != m->members.table.cluster_id)
			return false;
	}
	return true;
}

void cluster_id_tick(struct mesh *m, uint64_t membership_hash)
{
	struct members *ms = &m->members;
	const uint64_t id = ms->table.cluster_id;
	if (id == 0) {
		propose(m, membership_hash);
	} else if (ms->saved_cluster_id != id && members_are_saved(m)) {
		ms->saved_cluster_id = id;
		ms->rows_version = ++ms->version;
	} else if (cluster_id_in_force(id) == 0 && membership_hash != 0 && is_saved_by_peers(m)) {
		cluster_id_adopt(m, id + 1);
	}
}
