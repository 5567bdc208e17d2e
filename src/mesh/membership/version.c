/* Which version of the peer protocol the cluster uses (ADR 73).
 *
 * A node raises the version when it is connected to every member and all of them speak a newer one.
 * The version is part of the member table, so it spreads and is saved with it.
 *
 * Invariant: the version never falls, and every live link leads to a node that speaks it. Workers
 * learn of it only once it is saved.
 */
#include "membership/membership.h"

#include "state/lookup.h"
#include "transport/transport.h"
#include "util/util.h"

static void refuse_outdated(struct mesh *m, struct mesh_stream *s)
{
	connection_end(m, s, PEER_BYE_REFUSED,
		       "the cluster uses peer protocol version %u, and node %u speaks only version "
		       "%u; upgrade that node",
		       m->members.table.protocol, s->remote.node_id, s->protocol_max);
}

bool version_check(struct mesh *m, struct mesh_stream *s)
{
	if ((s->remote.recoveries & PEER_HELLO_REQUIRED) != PEER_HELLO_REQUIRED)
		connection_end(m, s, PEER_BYE_REFUSED,
			       "node %u runs a release that is too old to be a peer of node %u; "
			       "upgrade that node to 0.4.0 first",
			       s->remote.node_id, m->self.node_id);
	else if (s->protocol_max < m->members.table.protocol)
		refuse_outdated(m, s);
	/* A newcomer must not lock members out. */
	for (unsigned i = 0; i < m->links && members_peer(m, s->remote.node_id) == NULL; i++) {
		const struct mesh_stream *old = m->link[i]->stream;
		if (old->protocol_max < s->protocol)
			connection_end(
				m, s, PEER_BYE_REFUSED,
				"node %u uses peer protocol version %u, and member %u speaks "
				"only version %u; upgrade that member",
				s->remote.node_id, s->protocol, old->remote.node_id,
				old->protocol_max);
	}
	return !s->is_finished;
}

void version_adopt(struct mesh *m, unsigned version)
{
	struct members *ms = &m->members;
	if (version <= ms->table.protocol)
		return;
	ms->table.protocol = version;
	ms->protocol_version = ms->rows_version = ++ms->version;
	events_log(m, false, "the cluster now uses peer protocol version %u", version);
	for (unsigned i = 0; i < m->links; i++) {
		if (m->link[i]->stream->protocol_max < version)
			refuse_outdated(m, m->link[i]->stream);
	}
}

/* Returns the newest version that all members speak, or 0 while that is unknown. A node without
 * peers does not know whom it will join, and a seed may lead to older members. */
static unsigned common_version(const struct mesh *m)
{
	const struct members *ms = &m->members;
	unsigned version = m->links > 0 ? ms->protocol_max : 0;
	for (unsigned i = 0; i < m->addresses; i++) {
		const struct address *a = m->address[i];
		if (address_is_pending(m, a) && (a->failures == 0 || a->is_refused))
			return 0;
	}
	for (unsigned i = 1; i < ms->table.rows; i++) {
		const struct peer_link *l = ms->peer[i] != NULL ? ms->peer[i]->link : NULL;
		if (l != NULL && l->has_members)
			version = (unsigned)num_min(version, l->stream->protocol_max);
		else if (!member_is_removed(&ms->table.row[i]))
			return 0;
	}
	return version;
}

void version_tick(struct mesh *m)
{
	struct members *ms = &m->members;
	version_adopt(m, common_version(m));
	if (!ms->is_stored || ms->saved_version >= ms->protocol_version)
		ms->saved_protocol = ms->table.protocol;
}

/* The workers of a node that has never had a peer are told no version. They do without the
 * records of libraries and pending entries, and write those when they are told (crdt/upgrade.c). */
void version_tell_workers(struct mesh *m)
{
	const uint8_t version = (uint8_t)m->members.saved_protocol;
	for (unsigned i = 0; i < m->self.shards && m->members.table.rows > 1; i++) {
		struct worker_channel *channel = &m->channel[i];
		if (channel->is_ready && channel->protocol != version) {
			channel_put(channel, WORKER_PROTOCOL, (struct slice){ &version, 1 });
			channel->protocol = version;
		}
	}
}
