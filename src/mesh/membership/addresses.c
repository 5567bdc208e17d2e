/* When to dial which address. Seeds come from `peers` and from `cluster join`; each member also
 * announces an address of its own.
 *
 * Invariant: an address has at most one connection, and the two point to each other.
 */
#include "membership/membership.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "state/lookup.h"
#include "transport/transport.h"
#include "util/util.h"

enum {
	PROBE_MIN_US = 100 * 1000,
	PROBE_MAX_US = 10 * 1000 * 1000,
};

bool address_is_pending(const struct mesh *m, const struct address *a)
{
	return !a->is_self && !a->is_shared && address_link(m, a) == NULL &&
	       !address_is_of_removed(m, a);
}

void address_abandon(struct mesh *m, struct address *a)
{
	struct mesh_stream *s = a->stream;
	if (s == NULL)
		return;
	if (s->link == NULL)
		connection_end(m, s, PEER_BYE_REDUNDANT, "no longer listed");
	s->dialed = NULL;
	a->stream = NULL;
}

struct address *seeds_find(const struct mesh *m, const char *text)
{
	for (unsigned i = 0; i < m->addresses; i++) {
		if (strcmp(m->address[i]->text, text) == 0)
			return m->address[i];
	}
	return NULL;
}

struct address *seeds_add(struct mesh *m, const char *text)
{
	struct address fresh = { 0 };
	printable_copy_string(fresh.text, sizeof(fresh.text), text);
	struct address *a = seeds_find(m, fresh.text);
	if (a == NULL && m->addresses < MESH_SEEDS_MAX)
		a = m->address[m->addresses++] = mem_memdup(&fresh, sizeof(fresh));
	return a;
}

static void remove_seed(struct mesh *m, unsigned index)
{
	struct address *a = m->address[index];
	if (a->is_listed && a->is_unwanted && members_peer(m, a->remote.node_id) != NULL)
		events_log(m, false,
			   "%s is no longer in peers, but node %u stays a member; to remove it, "
			   "use bulkheadctl cluster leave or cluster forget",
			   a->text, a->remote.node_id);
	address_abandon(m, a);
	mem_free(a);
	for (m->addresses--; index < m->addresses; index++)
		m->address[index] = m->address[index + 1];
}

void seeds_configure(struct mesh *m, const struct mesh_options *options)
{
	BH_ASSERT(options->peer_count <= MEMBERSHIP_SEEDS_MAX);
	for (unsigned i = 0; i < m->addresses; i++)
		m->address[i]->is_unwanted = m->address[i]->is_listed;
	for (unsigned i = 0; i < options->peer_count; i++) {
		struct address *a = seeds_find(m, options->peers[i]);
		if (a != NULL)
			a->is_unwanted = false;
	}
	for (unsigned i = m->addresses; i-- > 0;) {
		if (m->address[i]->is_unwanted)
			remove_seed(m, i);
	}
	for (unsigned i = 0; i < options->peer_count; i++)
		seeds_add(m, options->peers[i])->is_listed = true;
}

void seeds_restore(struct mesh *m, const struct member_table *saved)
{
	for (unsigned i = 0; i < saved->seeds; i++) {
		struct address *a = seeds_find(m, saved->seed[i].address);
		if (a != NULL)
			a->remote.node_id = saved->seed[i].node_id;
	}
}

void seeds_describe(const struct mesh *m, struct member_table *ret)
{
	ret->seeds = 0;
	for (unsigned i = 0; i < m->addresses; i++) {
		const struct address *a = m->address[i];
		if (!a->is_listed || a->is_shared || a->remote.node_id == m->self.node_id ||
		    members_row(m, a->remote.node_id) == NULL)
			continue;
		struct membership_seed *seed = &ret->seed[ret->seeds++];
		seed->node_id = a->remote.node_id;
		printable_copy_string(seed->address, sizeof(seed->address), a->text);
	}
}

/* A seed that has never answered may be the announced address of a known node. */
static void identify_seed(const struct mesh *m, struct address *a)
{
	const struct member_table *table = &m->members.table;
	for (unsigned i = 0; i < table->rows && a->remote.node_id == 0; i++) {
		if (table->row[i].node_id != m->self.node_id &&
		    strcmp(table->row[i].address, a->text) == 0)
			a->remote.node_id = table->row[i].node_id;
	}
}

void seeds_tick(struct mesh *m)
{
	for (unsigned i = m->addresses; i-- > 0;) {
		struct address *a = m->address[i];
		if (!a->is_listed && m->now.mono_us >= a->expires_us)
			remove_seed(m, i);
		else
			identify_seed(m, a);
	}
}

/* A name may lead to more nodes than the one that has answered. */
static bool is_probed(const struct address *a)
{
	return a->resolved > (a->is_self ? 0 : 1);
}

static bool is_due(const struct mesh *m, const struct address *a)
{
	return a->stream == NULL && m->now.mono_us >= a->dial_us;
}

static struct address *find_due(struct mesh *m)
{
	for (unsigned i = 0; i < m->addresses; i++) {
		struct address *a = m->address[i];
		if (is_probed(a) && a->stream != NULL && a->stream->link != NULL)
			address_abandon(m, a);
		if (!is_due(m, a))
			continue;
		if (!a->is_self && address_link(m, a) == NULL)
			return a;
		if (is_probed(a) && elapsed_us(m, a->probed_us) >= a->probe_pause_us) {
			a->probed_us = m->now.mono_us;
			a->probe_pause_us =
				num_min(a->probe_pause_us * 5 / 4 + PROBE_MIN_US, PROBE_MAX_US);
			return a;
		}
	}
	for (unsigned i = 0; i < m->peer_slots; i++) {
		struct peer *peer = &m->peer[i];
		struct address *a = &peer->announced;
		if (peer->node_id != 0 && peer->link == NULL && a->text[0] != '\0' &&
		    is_due(m, a) && !a->is_self && address_link(m, a) == NULL &&
		    seeds_find(m, a->text) == NULL)
			return a;
	}
	return NULL;
}

struct mesh_stream *mesh_dial(struct mesh *m, const char **ret_address)
{
	if (m->connections == MESH_CONNECTIONS_MAX || m->members.is_removal_known)
		return NULL;
	/* After a reshard the peers have dialed already. More TLS handshakes would delay theirs. */
	if (m->messages.follows_switch && elapsed_us(m, m->created_us) < 2 * TICK_US)
		return NULL;
	struct address *a = find_due(m);
	if (a == NULL)
		return NULL;
	a->stream = connection_create(m, a->text);
	a->stream->dialed = a;
	*ret_address = a->stream->address;
	return a->stream;
}

void mesh_resolved(struct mesh_stream *s, unsigned addresses, const char *chosen)
{
	if (s->dialed != NULL)
		s->dialed->resolved = addresses;
	if (addresses > 1)
		printable_copy_string(s->address, sizeof(s->address), chosen);
}

void address_note_hello(struct mesh *m, struct address *a, const struct identity *remote)
{
	bool is_other = a->remote.node_id != remote->node_id;
	a->is_shared |= a->resolved > 1 && a->remote.instance != 0 && is_other;
	a->is_self = remote->node_id == m->self.node_id && remote->instance == m->self.instance;
	a->remote = *remote;
	m->members.version += is_other && a->is_listed && !a->is_shared && !a->is_self;
}

static void note_link(struct address *a, const struct identity *remote)
{
	if (a->remote.node_id == remote->node_id && a->remote.instance == remote->instance) {
		a->is_refused = false;
		a->failures = 0;
	} else if (a->remote.node_id == 0 || a->remote.node_id == remote->node_id) {
		a->dial_us = 0; /* it may be this node's address */
	}
}

void addresses_note_link(struct mesh *m, struct peer *peer, const struct identity *remote)
{
	for (unsigned i = 0; i < m->addresses; i++)
		note_link(m->address[i], remote);
	peer->announced.is_refused = false;
	peer->announced.failures = 0;
}
