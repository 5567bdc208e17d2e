/* A member is away once it has had no link for a while.
 *
 * Invariant: workers learn that a node was removed only when the table is saved.
 */
#include "membership/membership.h"

#include "bulkhead/base/hash.h"
#include "transport/transport.h"

/* Longer than a reconnect takes, and than a member's workers need to notice that it is cut off. */
enum { AWAY_US = 3000 * 1000 };

static bool is_away(const struct mesh *m, const struct peer *peer)
{
	return peer->link == NULL &&
	       elapsed_us(m, num_max(peer->contact.mono_us, m->created_us)) >= AWAY_US;
}

uint64_t absence_contact_ms(const struct mesh *m)
{
	uint64_t contact_ms = UINT64_MAX;
	for (unsigned i = 1; i < m->members.table.rows; i++) {
		const struct peer *peer = m->members.peer[i];
		if (peer != NULL && peer->link == NULL && !is_away(m, peer))
			contact_ms = num_min(contact_ms, peer->contact.wall_ms);
	}
	return contact_ms;
}

static void put_member(const struct mesh *m, unsigned index, struct buf *out)
{
	const struct peer *peer = m->members.peer[index];
	const struct peer_link *l = peer != NULL ? peer->link : NULL;
	bool is_known = m->ownership.factor != 0 && l != NULL && l->ownership.has_arrived;
	wire_put_varint(out, m->members.table.row[index].node_id);
	wire_put_u8(out, peer != NULL && is_away(m, peer) && reach_relay(m, peer) == NULL);
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		wire_put_u64(out, is_known ? l->ownership.wants.word[i] : UINT64_MAX);
}

void absence_tick(struct mesh *m)
{
	struct buf *list = &m->channel[0].chunk;
	if (!members_are_saved(m))
		return;
	buf_clear(list);
	for (unsigned i = 1; i < m->members.table.rows; i++) {
		if (!member_is_removed(&m->members.table.row[i]))
			put_member(m, i, list);
	}
	uint64_t digest = hash_xxh3(list->data, list->len) | 1;
	for (unsigned i = 0; i < m->self.shards; i++) {
		struct worker_channel *channel = &m->channel[i];
		if (channel->members_digest == digest ||
		    !channel_has_room(channel, OUTPUT_BYTES_MAX))
			continue;
		channel_put(channel, WORKER_MEMBERS, slice_of_buf(list));
		channel->members_digest = digest;
	}
}
