/* Questions about the state that several layers ask. They change nothing. */
#include "state/lookup.h"

#include "bulkhead/store/keyspace.h"
#include "util/containers.h"

const struct member *members_row(const struct mesh *m, unsigned node_id)
{
	unsigned number = m->members.row_number[node_id];
	return number != 0 ? &m->members.table.row[number - 1] : NULL;
}

struct peer *members_peer(const struct mesh *m, unsigned node_id)
{
	unsigned number = m->members.row_number[node_id];
	return number != 0 ? m->members.peer[number - 1] : NULL;
}

struct peer_link *link_of_node(const struct mesh *m, unsigned node_id)
{
	const struct peer *peer = members_peer(m, node_id);
	return peer != NULL ? peer->link : NULL;
}

struct peer_link *address_link(const struct mesh *m, const struct address *a)
{
	struct peer_link *l = link_of_node(m, a->remote.node_id);
	if (l != NULL && a->is_refused && l->stream->remote.instance != a->remote.instance)
		return NULL; /* another node with the same id */
	return l;
}

bool address_is_of_removed(const struct mesh *m, const struct address *a)
{
	const struct member *row = members_row(m, a->remote.node_id);
	return row != NULL && member_is_removed(row) && row->node_id != m->self.node_id;
}

const struct remote_shard *report_shard(const struct peer_link *l, unsigned p)
{
	return &l->report.shard[partition_shard(p, l->stream->remote.shards)];
}

bool ownership_is_empty(const struct mesh *m)
{
	if (m->primary.is_on && !partset_is_empty(&m->primary.named))
		return false;
	if (m->consensus != NULL &&
	    voters_have(&m->members.table.vote_state.voters, m->self.node_id))
		return false;
	for (unsigned p = 0; p < BH_PARTITIONS && m->ownership.factor != 0; p++) {
		if (m->ownership.state[p] != COPY_NONE || !m->partition[p].channel->is_ready ||
		    stored_get(&m->partition[p].fed)->count > 0)
			return false;
	}
	return true;
}
