/* Each peer's lag, and the replication offsets that Redis' tools compare (ADR 121). They are only
 * reported: no decision of the mesh depends on them.
 *
 * A writer's offset is the sum of its backlog positions and a base. A replica's offset is its
 * primary's less its lag, and the primary tells it that. Meanwhile the replica keeps its base such
 * that it would continue from the highest offset that it has heard of.
 *
 * Invariant: a replica is told its primary's offset only if it has acknowledged every write.
 */
#include "mesh-local.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/store/tx.h"
#include "placement/placement-local.h"
#include "primary/primary.h"
#include "transport/transport.h"
#include "util/util.h"

#define OFFSET_MAX (1ull << 62) /* clients parse a signed number */

/* ---- lag ---- */

static struct lag backlog_lag(const struct mesh *m, const struct peer *peer)
{
	struct lag lag = { 0 };
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct replica_words *words = &m->channel[i].page->replica;
		uint64_t end = load_acquire(&words->committed_own);
		uint64_t acked = peer != NULL ? peer->acked[i] : 0;
		if (acked == 0)
			acked = load_acquire(&words->begin);
		if (end <= acked)
			continue;
		uint64_t since_us = peer != NULL ? peer->acked_us[i] : m->created_us;
		lag.bytes += end - acked;
		lag.ms = num_max(lag.ms, elapsed_us(m, since_us) / 1000);
	}
	return lag;
}

/* Adds what backlog positions miss: writes from before a restart, and those that the peer lost. */
static void add_old_writes(const struct mesh *m, const struct peer *peer, struct lag *lag)
{
	PARTSET_EACH (p, &m->written) {
		const struct mesh_partition *part = &m->partition[p];
		if (peer != NULL && (span_covers(&peer->applied[p], part->own_last) ||
				     !ownership_is_for(m, peer, p)))
			continue;
		/* A peer that has joined or dropped its copy since has lacked it for less time. */
		const unsigned shard = part->channel->shard;
		const uint64_t since_ms =
			num_max(tx_stamp_ms(part->own_last), peer != NULL ? peer->incarnation : 0);
		uint64_t ms = m->now.wall_ms - num_min(since_ms, m->now.wall_ms);
		if (peer != NULL && peer->acked[shard] != 0)
			ms = num_min(ms, elapsed_us(m, peer->acked_us[shard]) / 1000);
		lag->bytes = num_max(lag->bytes, 1);
		lag->ms = num_max(lag->ms, ms);
	}
}

struct lag offsets_lag(const struct mesh *m, const struct peer *peer)
{
	if (m->consensus != NULL && !m->consensus->log.is_leading)
		return (struct lag){ 0 };
	struct lag lag = backlog_lag(m, peer);
	if (m->consensus == NULL)
		add_old_writes(m, peer, &lag);
	else if (peer == NULL || peer->link == NULL || peer->link->consensus.accepted == 0)
		lag.bytes = num_max(lag.bytes, 1);
	/* A peer that is down begins to lag with the first write that it misses. */
	if (peer != NULL && peer->offsets.current_us != 0)
		lag.ms = num_min(lag.ms, elapsed_us(m, peer->offsets.current_us) / 1000);
	return lag;
}

/* ---- state syncs ---- */

static bool takes_states(const struct peer_link *l)
{
	return !partset_is_empty(&l->transfer.wanted) || fifo_len(&l->transfer.chunks) > 0;
}

static bool is_catching_up(const struct mesh *m, const struct peer_link *l)
{
	return l->ownership.has_arrived && m->ownership.factor == 0 &&
	       !partset_includes(&l->ownership.serves, &l->ownership.wants);
}

bool offsets_needs_state(const struct mesh *m, const struct peer_link *l)
{
	return l->offsets.resync == RESYNC_FULL || is_catching_up(m, l);
}

uint64_t offsets_state_lag_ms(const struct mesh *m, const struct peer_link *l)
{
	const uint64_t since_us = l->offsets.needs_since_us;
	return since_us != 0 ? elapsed_us(m, since_us) / 1000 : 0;
}

static bool has_acked_since(const struct mesh *m, const struct peer *peer, uint64_t since_us)
{
	for (unsigned i = 0; i < m->self.shards; i++) {
		if (peer->acked_us[i] < since_us)
			return false;
	}
	return true;
}

/* All states that a peer takes until it is up to date count as one full sync. */
static void count_syncs(struct mesh *m, struct peer_link *l)
{
	struct link_offsets *own = &l->offsets;
	struct peer *peer = l->peer;
	struct mesh_syncs *syncs = &m->offsets.syncs;
	if (takes_states(l) || peer->states_sent != peer->offsets.states_sent) {
		syncs->full += own->resync != RESYNC_FULL;
		syncs->partial_err += own->resync != RESYNC_FULL && peer->offsets.current_us != 0;
		own->resync = RESYNC_FULL;
		own->state_us = m->now.mono_us;
		peer->offsets.states_sent = peer->states_sent;
	} else if (own->resync != RESYNC_DONE && !is_catching_up(m, l) &&
		   has_acked_since(m, peer, num_max(own->state_us, l->stream->identified_us))) {
		syncs->partial_ok += own->resync == RESYNC_PARTIAL;
		own->resync = RESYNC_DONE;
	}
	if (!offsets_needs_state(m, l))
		own->needs_since_us = 0;
	else if (own->needs_since_us == 0)
		own->needs_since_us = m->now.mono_us;
}

/* ---- offsets ---- */

static void advance(struct mesh *m)
{
	struct offsets *o = &m->offsets;
	uint64_t positions = 0;
	for (unsigned i = 0; i < m->self.shards; i++)
		positions += load_acquire(&m->channel[i].page->replica.committed);
	o->highest = num_max(o->highest, o->own.value);
	/* Positions can go back when a shard gets new memory. */
	if (follows_sole_primary(m) || (int64_t)(o->own.base + positions - o->highest) < 0)
		o->own.base = o->highest - positions;
	if (!follows_sole_primary(m))
		o->own.value = o->own.base + positions;
}

void offsets_tick(struct mesh *m)
{
	advance(m);
	if (!channels_have_reported(m))
		return;
	for (unsigned i = 1; i < m->members.table.rows; i++) {
		struct peer *peer = m->members.peer[i];
		if (peer != NULL && peer->link != NULL)
			count_syncs(m, peer->link);
		if (peer != NULL && offsets_lag(m, peer).bytes == 0)
			peer->offsets.current_us = m->now.mono_us;
	}
}

/* Returns the offset that the peer has reached as a replica of this node, or 0. */
static uint64_t offset_for(const struct mesh *m, const struct peer_link *l)
{
	const uint64_t own = m->offsets.own.value;
	if (!has_sole_primary(m) || !partset_has(&m->primary.active, 0) || is_catching_up(m, l))
		return 0;
	return own - num_min(own, offsets_lag(m, l->peer).bytes);
}

void offsets_send(const struct mesh *m, struct peer_link *l)
{
	const struct mesh_endpoint *e = &m->ownership.endpoint;
	if (!link_has_room(l, OUTPUT_BYTES_MAX))
		return;
	struct buf *out = link_out(l);
	const size_t len = out->len, begin = peer_begin(out, PEER_OFFSET);
	wire_put_varint(out, num_min(m->offsets.own.value, OFFSET_MAX));
	wire_put_varint(out, num_min(offset_for(m, l), OFFSET_MAX));
	if (!m->ownership.is_enabled) {
		wire_put_varint(out, endpoint_port(e));
		wire_put_bytes(out, slice_of_string(e->host));
	}
	wire_end_section(out, begin);
	const uint64_t hash = hash_xxh3(out->data + len, out->len - len);
	if (hash == l->offsets.sent_hash)
		out->len = len;
	l->offsets.sent_hash = hash;
}

static void read_endpoint(struct peer_link *l, struct wire *in)
{
	const uint64_t port = wire_varint(in);
	const struct slice host = wire_bytes(in);
	if (!wire_require(in, port <= UINT16_MAX))
		return;
	l->offsets.client_port = (uint16_t)port;
	if (host.len > 0)
		printable_copy(l->offsets.client_host, MESH_HOST_SIZE, host);
	else
		printable_copy_host(l->offsets.client_host, MESH_HOST_SIZE, l->peer->address);
}

void offsets_on_offset(struct mesh *m, struct peer_link *l, struct wire *in)
{
	const uint64_t theirs = wire_varint(in), own = wire_varint(in);
	if (!wire_require(in, theirs <= OFFSET_MAX && own <= theirs))
		return;
	if (in->left > 0)
		read_endpoint(l, in);
	l->peer->offsets.value = theirs;
	if (!has_sole_primary(m))
		return;
	m->offsets.highest = num_max(m->offsets.highest, theirs);
	if (own != 0 && leader_of(m, 0)->node_id == l->peer->node_id)
		m->offsets.own.value = own;
	advance(m);
}
