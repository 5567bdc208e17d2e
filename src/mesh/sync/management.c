/* Implements mesh/management.h.
 *
 * Invariant: a definition is passed to the supervisor again and again, until that has sent the same
 * state or a newer one.
 */
#include "sync/sync.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/mesh/management.h"
#include "membership/membership.h"
#include "state/lookup.h"

enum {
	RETRY_US = 1000 * 1000,
	PASSES_AWAITED = 5, /* after so many, the supervisor is taken to refuse a definition */
	INBOX_BYTES_MAX = 256 << 10,
};

/* ---- definitions ---- */

void mesh_open_definitions(struct mesh *m, bool replicates_users)
{
	m->definitions[DEFINITION_PROFILE].is_in_supervisor = true;
	m->definitions[DEFINITION_IMPORT].is_in_supervisor = true;
	m->definitions[DEFINITION_USER].is_in_supervisor = replicates_users;
}

void mesh_put_definitions(struct mesh *m, struct slice batch)
{
	struct wire in = wire_of(batch);
	struct definition_notice n;
	const unsigned kind = wire_u8(&in);
	BH_ASSERT(kind != DEFINITION_LIBRARY && kind < DEFINITION_KINDS);
	m->definitions[kind].is_collected |= in.left == 0;
	while (definition_batch_next(&in, &n)) {
		struct known_definition *e = definitions_find(m, kind, n.name);
		if (e != NULL)
			(void)definitions_learn_from_holder(m, e, 0, &n);
	}
	BH_ASSERT(!in.is_bad);
}

static bool is_unconfirmed(const struct known_definition *e)
{
	return e->changed != 0 && e->holders == 0;
}

static void fill_batch(struct mesh *m, struct known_definitions *all, struct buf *out)
{
	EACH_DEFINITION (e, all) {
		if (!is_unconfirmed(e) || (e->passes > 0 && elapsed_us(m, e->passed_us) < RETRY_US))
			continue;
		struct definition_notice n = definitions_offer(e);
		struct wire body = wire_of(slice_of_buf(&e->body));
		if (e->state.is_present)
			(void)definition_notice_read(&body, &n);
		if (!definition_batch_add(out, e->kind, &n))
			return;
		e->passes++;
		e->passed_us = m->now.mono_us;
	}
	all->passed = all->changes;
	all->retry_us = m->now.mono_us + RETRY_US;
}

bool mesh_take_definitions(struct mesh *m, struct buf *out)
{
	buf_clear(out);
	for (unsigned kind = 0; kind < DEFINITION_KINDS && out->len == 0; kind++) {
		struct known_definitions *all = &m->definitions[kind];
		if (all->is_in_supervisor && all->is_collected &&
		    (all->passed != all->changes || m->now.mono_us >= all->retry_us))
			fill_batch(m, all, out);
	}
	return out->len > 0;
}

bool management_awaits_users(const struct mesh *m)
{
	const struct known_definitions *users = &m->definitions[DEFINITION_USER];
	for (unsigned i = 0; i < m->links && users->is_in_supervisor; i++) {
		if (!definitions_are_offered(m->link[i], DEFINITION_USER) &&
		    elapsed_us(m, m->link[i]->stream->identified_us) < PEER_DOWN_US)
			return true;
	}
	EACH_DEFINITION (e, users) {
		if (e->source != NULL || (is_unconfirmed(e) && e->passes <= PASSES_AWAITED))
			return true;
	}
	return false;
}

/* ---- admin messages ---- */

static void put_admin(struct peer_link *l, unsigned from, unsigned to, struct slice message)
{
	if (l == NULL || !link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	size_t begin = peer_begin(link_out(l), PEER_ADMIN);
	wire_put_varint(link_out(l), from);
	wire_put_varint(link_out(l), to);
	wire_put_bytes(link_out(l), message);
	wire_end_section(link_out(l), begin);
}

void mesh_send_admin(struct mesh *m, unsigned to, struct slice message)
{
	const struct peer *peer = members_peer(m, to);
	if (peer == NULL)
		return;
	const struct peer_link *l = reach_hears(m, peer->link) ? peer->link : reach_relay(m, peer);
	put_admin(l != NULL ? l->peer->link : NULL, m->self.node_id, to, message);
}

void management_on_admin(struct mesh *m, const struct peer_link *l, struct wire *in)
{
	const uint64_t from = wire_varint(in), to = wire_varint(in);
	const struct slice message = wire_bytes(in);
	if (!wire_require(in, from >= 1 && from <= NODE_ID_MAX && to >= 1 && to <= NODE_ID_MAX &&
				      message.len <= MESH_ADMIN_BYTES_MAX))
		return;
	if (to != m->self.node_id) {
		if (from == l->peer->node_id) /* one hop at most */
			put_admin(link_of_node(m, (unsigned)to), (unsigned)from, (unsigned)to,
				  message);
	} else if (m->admin_inbox.len < INBOX_BYTES_MAX) {
		wire_put_varint(&m->admin_inbox, from);
		wire_put_bytes(&m->admin_inbox, message);
	}
}

void mesh_deliver_admin(struct mesh *m, mesh_admin_fn deliver, void *arg)
{
	if (m->admin_inbox.len == 0)
		return;
	for (struct wire in = wire_of(slice_of_buf(&m->admin_inbox)); in.left > 0;) {
		const uint32_t from = (uint32_t)wire_varint(&in);
		deliver(arg, from, wire_bytes(&in));
	}
	buf_free(&m->admin_inbox);
}
