/* Readers of the gossip page. Proxies and the supervisor link only this file of the mesh. */
#include "bulkhead/mesh/page.h"

#include <string.h>

enum { READ_ATTEMPTS = 16 };

static bool is_unchanged(const _Atomic uint64_t *version, uint64_t before)
{
	atomic_thread_fence(memory_order_acquire);
	return atomic_load_explicit(version, memory_order_relaxed) == before;
}

static void copy_status(const struct gossippage *page, struct gossip_status *ret)
{
	for (unsigned i = 0; i < READ_ATTEMPTS; i++) {
		uint64_t version = atomic_load(&page->status_version);
		const struct gossip_status *status = &page->status[version & 1];
		memcpy(ret, status, offsetof(struct gossip_status, mesh.peer));
		if (ret->mesh.peer_count > MESH_STATUS_MAX)
			ret->mesh.peer_count = MESH_STATUS_MAX;
		memcpy(ret->mesh.peer, status->mesh.peer,
		       ret->mesh.peer_count * sizeof(*ret->mesh.peer));
		if (is_unchanged(&page->status_version, version))
			return;
	}
	memset(ret, 0, sizeof(*ret));
}

static void make_printable(char *text, size_t size)
{
	text[size - 1] = '\0';
	for (; *text != '\0'; text++) {
		if (*text < ' ' || *text > '~')
			*text = '?';
	}
}

bool gossippage_status(const struct gossippage *page, uint64_t mono_ms, struct gossip_status *ret)
{
	struct mesh_status *mesh = &ret->mesh;
	copy_status(page, ret);
	bool is_current = ret->mono_ms != 0 && ret->mono_ms + GOSSIP_STATUS_STALE_MS > mono_ms;
	make_printable(mesh->last_rejection, sizeof(mesh->last_rejection));
	make_printable(mesh->cluster_id, sizeof(mesh->cluster_id));
	make_printable(mesh->pause_cause, sizeof(mesh->pause_cause));
	make_printable(mesh->primary.obstacle, sizeof(mesh->primary.obstacle));
	make_printable(mesh->primary.dissent, sizeof(mesh->primary.dissent));
	make_printable(mesh->consensus.voters, sizeof(mesh->consensus.voters));
	make_printable(mesh->consensus.warning, sizeof(mesh->consensus.warning));
	make_printable(mesh->audit.last_divergence, sizeof(mesh->audit.last_divergence));
	for (unsigned i = 0; i < mesh->peer_count; i++) {
		struct mesh_peer_status *peer = &mesh->peer[i];
		make_printable(peer->address, sizeof(peer->address));
		make_printable(peer->client_host, sizeof(peer->client_host));
		make_printable(peer->lag_cause, sizeof(peer->lag_cause));
		make_printable(peer->last_error, sizeof(peer->last_error));
		if (!is_current)
			peer->state = GOSSIP_PEER_UNKNOWN;
	}
	return is_current;
}

enum mesh_catch_up gossippage_catch_up(const struct gossippage *page, const struct clockpage *clock,
				       const struct settings *settings, uint64_t mono_ms)
{
	uint64_t published = atomic_load(&page->catch_up);
	uint64_t state = published != 0 ? published - 1 : clock->start.catch_up;
	if (state != MESH_SYNCING)
		return state == MESH_CAUGHT_UP ? MESH_CAUGHT_UP : MESH_BEHIND;
	uint64_t ready_ms = clock->start.ready_mono_ms;
	const struct gossip_status *last = &page->status[atomic_load(&page->status_version) & 1];
	uint64_t alive_ms = last->mono_ms;
	uint64_t since_ms = alive_ms > ready_ms ? alive_ms : ready_ms;
	bool has_lapsed = ready_ms != 0 && !clock->lacks_partitions && !last->mesh.awaits_cluster &&
			  mono_ms > since_ms + (uint64_t)settings->consistency_wait * 1000;
	return has_lapsed || settings->serve_while_syncing ? MESH_BEHIND : MESH_SYNCING;
}

static void sanitize_routes(struct mesh_routes *routes)
{
	if (routes->node_count > ROUTE_NODES_MAX)
		routes->node_count = ROUTE_NODES_MAX;
	for (unsigned i = 0; i < routes->node_count; i++) {
		make_printable(routes->node[i].endpoint.host, MESH_HOST_SIZE);
		make_printable(routes->node[i].endpoint.hostname, MESH_HOST_SIZE);
	}
	for (unsigned p = 0; p < BH_PARTITIONS; p++) {
		if (routes->primary[p] >= routes->node_count)
			routes->primary[p] = ROUTE_NONE;
		if (routes->placeholder[p] >= routes->node_count)
			routes->placeholder[p] = ROUTE_NONE;
	}
}

uint64_t gossippage_routes(const struct gossippage *page, struct mesh_routes *ret)
{
	for (unsigned i = 0; i < READ_ATTEMPTS; i++) {
		uint64_t version = atomic_load(&page->routes_version);
		*ret = page->routes[version & 1];
		if (is_unchanged(&page->routes_version, version)) {
			sanitize_routes(ret);
			return version;
		}
	}
	return 0;
}

static bool has_definitions(const struct gossippage *page, uint64_t version, unsigned peer,
			    bool is_durable, struct definition_position wanted)
{
	const struct gossip_definition_acks *acks = &page->definition_acks[version & 1];
	const struct definition_position acked = { acks->libraries[peer][is_durable],
						   acks->users[peer][is_durable] };
	return acks->version != version || definition_position_covers(acked, wanted);
}

static unsigned count_acks(const struct gossippage *page, uint64_t version, bool is_durable,
			   const struct write_position *position, const struct partset *partitions)
{
	const struct gossip_acks *acks = &page->acks[version & 1];
	unsigned acknowledged[MESH_PEERS_MAX], count = 0;
	for (unsigned peer = 0; peer < MESH_PEERS_MAX && peer < acks->peers; peer++) {
		const _Atomic uint64_t *acked =
			is_durable ? acks->durable[peer] : acks->position[peer];
		unsigned shard = 0;
		while (shard < position->shards && acked[shard] >= position->backlogs[shard])
			shard++;
		if (shard == position->shards &&
		    has_definitions(page, version, peer, is_durable, position->definitions))
			acknowledged[count++] = peer;
	}
	unsigned least = count;
	PARTSET_EACH (p, partitions) {
		unsigned holders = 0;
		for (unsigned i = 0; i < count; i++)
			holders += (acks->holds[acknowledged[i]][p / 64] >> p % 64 & 1) != 0;
		if (holders < least)
			least = holders;
	}
	return least;
}

static unsigned read_acks(const struct gossippage *page, bool is_durable,
			  const struct write_position *position, const struct partset *partitions)
{
	for (unsigned i = 0; i < READ_ATTEMPTS; i++) {
		uint64_t version = atomic_load(&page->acks_version);
		unsigned count = count_acks(page, version, is_durable, position, partitions);
		if (is_unchanged(&page->acks_version, version))
			return count;
	}
	return 0;
}

unsigned gossippage_count_acks(const struct gossippage *page, const struct write_position *position,
			       const struct partset *partitions)
{
	return read_acks(page, false, position, partitions);
}

bool gossippage_is_acked(const struct gossippage *page, const struct write_position *position)
{
	const struct partset any = { 0 };
	uint64_t connected = page->acks[atomic_load(&page->acks_version) & 1].peers;
	return gossippage_count_acks(page, position, &any) >= connected;
}

unsigned gossippage_count_durable(const struct gossippage *page,
				  const struct write_position *position,
				  const struct partset *partitions)
{
	return read_acks(page, true, position, partitions);
}

bool gossippage_has_committed_users(const struct gossippage *page, uint64_t changed_us)
{
	const uint64_t version = atomic_load(&page->acks_version);
	const struct gossip_definition_acks *acks = &page->definition_acks[version & 1];
	const bool is_committed = acks->version != version || acks->users_committed >= changed_us;
	return is_committed && is_unchanged(&page->acks_version, version);
}

void gossippage_acked_by(const struct gossippage *page, unsigned node_id, unsigned shards,
			 uint64_t *ret)
{
	for (unsigned i = 0; i < READ_ATTEMPTS; i++) {
		uint64_t version = atomic_load(&page->acks_version);
		const struct gossip_acks *acks = &page->acks[version & 1];
		unsigned peer = 0;
		while (peer < MESH_PEERS_MAX && acks->node_id[peer] != node_id)
			peer++;
		const bool is_connected = peer < MESH_PEERS_MAX && peer < acks->peers;
		for (unsigned shard = 0; shard < shards; shard++)
			ret[shard] = is_connected ? acks->position[peer][shard] : 0;
		if (is_unchanged(&page->acks_version, version))
			return;
	}
	memset(ret, 0, shards * sizeof(*ret));
}

uint64_t gossippage_offset(const struct gossippage *page, unsigned node_id)
{
	for (unsigned i = 0; i < READ_ATTEMPTS; i++) {
		uint64_t version = atomic_load(&page->status_version);
		const struct gossip_status *status = &page->status[version & 1];
		const struct mesh_peer_status *peer = gossip_status_member(status, node_id);
		uint64_t offset = node_id == 0 ? status->mesh.offset.value : 0;
		if (peer != NULL)
			offset = peer->offset;
		if (is_unchanged(&page->status_version, version))
			return offset;
	}
	return 0;
}

/* Counts that gossip no longer renews lapse like a peer's acknowledgements. */
static unsigned count_good_peers(const struct gossip_status *status, uint64_t max_lag_ms,
				 uint64_t mono_ms, const struct partset *partitions)
{
	unsigned least = UINT8_MAX;
	if (mono_ms > status->mono_ms + max_lag_ms)
		return 0;
	if (partitions == NULL || partset_is_empty(partitions))
		return status->good_peers.least;
	PARTSET_EACH (p, partitions) {
		if (status->good_peers.of[p] < least)
			least = status->good_peers.of[p];
	}
	return least;
}

unsigned gossippage_good_peers(const struct gossippage *page, const struct settings *settings,
			       uint64_t mono_ms, const struct partset *partitions)
{
	const uint64_t max_lag_ms = (uint64_t)settings->min_replicas_max_lag * 1000;
	for (unsigned i = 0; i < READ_ATTEMPTS && page != NULL; i++) {
		uint64_t version = atomic_load(&page->status_version);
		unsigned count = count_good_peers(&page->status[version & 1], max_lag_ms, mono_ms,
						  partitions);
		if (is_unchanged(&page->status_version, version))
			return count;
	}
	return 0;
}

unsigned gossip_status_connected(const struct gossip_status *status)
{
	unsigned count = 0;
	for (unsigned i = 0; i < status->mesh.peer_count; i++)
		count += gossip_peer_is_connected(&status->mesh.peer[i]);
	return count;
}

const struct mesh_peer_status *gossip_status_member(const struct gossip_status *status,
						    unsigned node_id)
{
	for (unsigned i = 0; i < status->mesh.peer_count && i < MESH_STATUS_MAX; i++) {
		if (status->mesh.peer[i].is_member && status->mesh.peer[i].node_id == node_id)
			return &status->mesh.peer[i];
	}
	return NULL;
}

int64_t gossip_age_ms(uint64_t then_ms, uint64_t now_ms)
{
	if (then_ms == 0)
		return -1;
	return now_ms > then_ms ? (int64_t)(now_ms - then_ms) : 0;
}

void replica_totals_add(struct replica_totals *totals, const struct shardpage *page)
{
	totals->deltas_made += page->replica.deltas_made;
	totals->deltas_merged += page->replica.deltas_merged;
	totals->states_merged += page->replica.states_merged;
	totals->dropping_shards += page->replica.is_dropping_history != 0;
	totals->late_writes += page->replica.late_writes;
	if (page->replica.late_write_ms > totals->late_write_ms)
		totals->late_write_ms = page->replica.late_write_ms;
	for (unsigned kind = 0; kind < CONFLICT_KINDS; kind++)
		totals->conflicts[kind] += page->replica.conflicts[kind];
}

const char *conflict_kind_name(unsigned kind)
{
	/* A module's type has a name like "MBbloom--", which suits no field or metric. */
	static const char *const names[CONFLICT_KINDS] = {
#define TYPE(number, id, folder, ...) #folder,
#include "types/types.def"
#undef TYPE
		"type",
	};
	return names[kind];
}
