/* Who belongs to the cluster, and when to dial. The members are the listed addresses and the nodes
 * that have dialed in. */
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "core.h"

enum {
	REDIAL_MAX_US = 400 * 1000,
	REDIAL_REFUSED_US = 1000 * 1000,
	FORGET_UNLISTED_US = 600 * 1000 * 1000,
};

bool members_is_listed(const struct mesh *m, unsigned node_id)
{
	for (unsigned i = 0; i < m->addresses; i++) {
		if (m->address[i]->remote.node_id == node_id)
			return true;
	}
	return false;
}

struct link *members_link_at(const struct mesh *m, const struct address *a)
{
	struct link *l = link_of_node(m, a->remote.node_id);
	if (l != NULL && a->is_refused && l->stream->remote.instance != a->remote.instance)
		return NULL; /* another node with the same id */
	return l;
}

/* Id 0 finds a free slot. */
static struct peer *find_peer(struct mesh *m, unsigned node_id)
{
	for (unsigned i = 0; i < MESH_PEERS_MAX; i++) {
		if (m->peer[i].node_id == node_id)
			return &m->peer[i];
	}
	return NULL;
}

static void remove_address(struct mesh *m, struct address *a)
{
	unsigned node_id = a->remote.node_id;
	struct peer *peer = node_id != 0 ? find_peer(m, node_id) : NULL;
	if (peer != NULL && !members_is_listed(m, node_id)) {
		peer->is_removed = true;
		if (peer->link != NULL)
			connection_end(m, peer->link->stream, PEER_BYE_REMOVED,
				       "removed from the peer list of node %u", m->self.node_id);
	}
	if (a->stream != NULL) {
		if (a->stream->link == NULL)
			connection_end(m, a->stream, PEER_BYE_REDUNDANT, "no longer listed");
		a->stream->dialed = NULL;
	}
	mem_free(a);
}

static struct address **find_address(struct address **list, unsigned count, const char *text)
{
	for (unsigned i = 0; i < count; i++) {
		if (strcmp(list[i]->text, text) == 0)
			return &list[i];
	}
	return NULL;
}

void mesh_configure(struct mesh *m, const struct mesh_options *options)
{
	BH_ASSERT(options->peer_count <= MESH_PEERS_MAX);
	m->sends_only_durable = options->sends_only_durable;
	m->origins.merge_data = options->merge_data;
	m->origins_version++;
	holdings_configure(m, options);

	struct address *old[MESH_PEERS_MAX];
	unsigned old_count = m->addresses;
	memcpy(old, m->address, sizeof(old));
	m->addresses = 0;
	for (unsigned i = 0; i < options->peer_count; i++) {
		struct address fresh = { 0 };
		status_copy_string(fresh.text, sizeof(fresh.text), options->peers[i]);
		if (find_address(m->address, m->addresses, fresh.text) != NULL)
			continue;
		struct address **kept = find_address(old, old_count, fresh.text);
		m->address[m->addresses++] = kept ? *kept : mem_memdup(&fresh, sizeof(fresh));
		if (kept != NULL)
			*kept = old[--old_count];
	}
	for (unsigned i = 0; i < old_count; i++)
		remove_address(m, old[i]);
}

struct mesh_stream *mesh_dial(struct mesh *m, const char **ret_address)
{
	for (unsigned i = 0; i < m->addresses && m->connections < MESH_CONNECTIONS_MAX; i++) {
		struct address *a = m->address[i];
		if (a->is_self || a->stream != NULL || m->now.mono_us < a->dial_us ||
		    members_link_at(m, a) != NULL)
			continue;
		a->stream = connection_create(m, a->text);
		a->stream->dialed = a;
		*ret_address = a->stream->address;
		return a->stream;
	}
	return NULL;
}

struct peer *members_admit(struct mesh *m, const struct mesh_stream *s)
{
	struct peer *peer = find_peer(m, s->remote.node_id);
	if (peer == NULL) {
		peer = find_peer(m, 0);
		if (peer == NULL)
			return NULL;
		*peer = (struct peer){ .node_id = s->remote.node_id };
		for (unsigned i = 0; i < m->self.shards; i++)
			peer->acked_us[i] = m->now.mono_us;
	}
	memcpy(peer->address, s->address, sizeof(peer->address));
	peer->contact = m->now;
	peer->is_removed = false;
	for (unsigned i = 0; i < m->addresses; i++) {
		struct address *a = m->address[i];
		if (a->remote.node_id == peer->node_id &&
		    a->remote.instance == s->remote.instance) {
			a->is_refused = false;
			a->failures = 0;
		} else if (a->remote.node_id == 0 || a->remote.node_id == peer->node_id) {
			a->dial_us = 0; /* it may be this node's address */
		}
	}
	return peer;
}

void members_note_end(struct mesh *m, struct mesh_stream *s, enum peer_bye kind, const char *cause)
{
	struct address *a = s->dialed;
	if (a != NULL) {
		uint64_t backoff_us = min_u64((uint64_t)a->failures++ * TICK_US, REDIAL_MAX_US);
		a->is_refused = kind == PEER_BYE_REFUSED;
		a->dial_us =
			m->now.mono_us + (a->is_refused ? REDIAL_REFUSED_US : TICK_US + backoff_us);
	}
	if (kind == PEER_BYE_REDUNDANT)
		return;
	if (s->link != NULL) {
		s->link->peer->is_removed |= kind == PEER_BYE_REMOVED;
		status_set_error(m, &s->link->peer->error, s, cause);
	} else if (a != NULL) {
		status_set_error(m, &a->error, s, cause);
	} else {
		mesh_reject(m, s->address, cause);
	}
}

void members_tick(struct mesh *m)
{
	for (unsigned i = 0; i < MESH_PEERS_MAX; i++) {
		struct peer *peer = &m->peer[i];
		if (peer->node_id == 0 || peer->link != NULL || members_is_listed(m, peer->node_id))
			continue;
		if (peer->is_removed || elapsed_us(m, peer->contact.mono_us) > FORGET_UNLISTED_US) {
			status_log(m, false, "node %u is no longer a peer", peer->node_id);
			peer->node_id = 0;
		}
	}
}

/* Instances are random, so this needs no further mixing. */
static uint64_t hash_identity(const struct identity *id)
{
	return (id->instance | 1) * (2 * id->epoch + 1);
}

uint64_t members_roster(const struct mesh *m)
{
	for (unsigned i = 0; i < m->addresses; i++) {
		if (!m->address[i]->is_self && members_link_at(m, m->address[i]) == NULL)
			return 0;
	}
	uint64_t sum = hash_identity(&m->self);
	for (unsigned i = 0; i < MESH_PEERS_MAX; i++) {
		const struct peer *peer = &m->peer[i];
		if (peer->link != NULL)
			sum += hash_identity(&peer->link->stream->remote);
		else if (peer->node_id != 0)
			return 0;
	}
	return sum | 1;
}

unsigned members_placed(const struct mesh *m, uint16_t *ret_ids)
{
	unsigned count = 1;
	ret_ids[0] = (uint16_t)m->self.node_id;
	for (unsigned i = 0; i < MESH_PEERS_MAX; i++) {
		if (m->peer[i].node_id == 0)
			continue;
		unsigned at = count++;
		for (; at > 0 && ret_ids[at - 1] > m->peer[i].node_id; at--)
			ret_ids[at] = ret_ids[at - 1];
		ret_ids[at] = (uint16_t)m->peer[i].node_id;
	}
	return count;
}
