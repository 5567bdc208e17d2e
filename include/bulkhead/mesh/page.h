/* The gossip page: replication status, routes and peers' acknowledgements in shared memory. The
 * gossip process writes it; proxies and the supervisor read it and trust none of it.
 *
 * Each part has two buffers and a version whose low bit selects the current one. The writer fills
 * the other buffer and then increments the version, so it can die or be stopped at any instruction
 * without making a reader wait. A reader retries if the version has changed.
 */
#ifndef BULKHEAD_MESH_PAGE_H
#define BULKHEAD_MESH_PAGE_H

#include "bulkhead/base/settings.h"
#include "bulkhead/ipc/clockpage.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/mesh/routes.h"

#define GOSSIPPAGE_BYTES (1u << 20)

enum {
	GOSSIP_STATUS_PERIOD_MS = 100,
	GOSSIP_STATUS_STALE_MS = 2000,
	/* Proxies send no writes so close to the end of the lease: a worker would refuse them. */
	GOSSIP_LEASE_MARGIN_MS = 150,
	GOSSIP_RECENT_MS = 1000,
	GOSSIP_CLOSED_WAIT_MS = 1000, /* after this, reads of closed partitions fail */
	GOSSIP_PEER_UNKNOWN = MESH_PEER_ONLINE + 1, /* the state of every peer in a stale status */
};

/* Sums over the shards. */
struct replica_totals {
	uint64_t deltas_made, deltas_merged, states_merged, conflicts[CONFLICT_KINDS];
	uint64_t dropping_shards, late_writes, late_write_ms;
};

struct gossip_status {
	uint64_t mono_ms; /* when it was written; 0: never */
	struct replica_totals totals;
	struct mesh_good_peers good_peers;
	struct mesh_status mesh;
};

struct gossip_acks {
	_Atomic uint64_t peers;                                   /* connected ones */
	_Atomic uint64_t node_id[MESH_PEERS_MAX];                 /* mesh_slot_node() */
	_Atomic uint64_t position[MESH_PEERS_MAX][BH_SHARDS_MAX]; /* mesh_acked() */
	_Atomic uint64_t durable[MESH_PEERS_MAX][BH_SHARDS_MAX];  /* mesh_durable() */
	/* mesh_slot_partitions(), without mesh_unsettled_partitions() */
	_Atomic uint64_t holds[MESH_PEERS_MAX][PARTSET_WORDS];
};

/* The rest of struct gossip_acks. It counts only if it has the current acks_version, since the
 * gossip process may be of a release that does not write it. */
struct gossip_definition_acks {
	_Atomic uint64_t version;
	_Atomic uint64_t users_committed; /* mesh_users_committed() */
	/* mesh_definitions_acked(), by peer and is_durable. */
	_Atomic uint64_t libraries[MESH_PEERS_MAX][2], users[MESH_PEERS_MAX][2];
};

/* Strong mode: struct mesh_commit. A new leadership period is stored before its positions. */
struct gossip_commit {
	_Atomic uint64_t leadership;
	_Atomic uint64_t position[BH_SHARDS_MAX];
	_Atomic uint64_t progress_us, is_recovery_saved;
};

/* mesh_closed_partitions(). The version grows after the others are stored, and before a worker gets
 * the write that closes a partition. */
struct gossip_closed {
	_Atomic uint64_t version;
	_Atomic uint64_t since_ms;    /* from when there have always been some; 0: none */
	_Atomic uint64_t changed_key; /* bakery_bound() before an opening, after a closing */
	_Atomic uint64_t word[PARTSET_WORDS];
};

/* The latest struct mesh_loss of a partition. A reader loads the members in this order, and the
 * writer stores them in the reverse. The times are monotonic, and 0 means never. */
struct gossip_loss {
	_Atomic uint64_t found_ms, kept_us;
	_Atomic uint64_t previous_ms; /* the `found_ms` of the loss before */
};

struct gossip_losses {
	_Atomic uint64_t latest_ms; /* the highest `found_ms`; stored after it, and always rises */
	struct gossip_loss of[BH_PARTITIONS];
};

/* Clients match its beginning, and retry. */
#define ERR_TORN \
	"LOADING Redis is loading the dataset in memory: the replica is taking its primary's data"

struct gossippage {
	_Atomic uint64_t status_version, acks_version;
	_Atomic uint64_t barrier_us; /* mesh_barrier_us() */
	_Atomic uint64_t link_bytes; /* mesh_link_bytes() */
	/* Every worker and proxy polls these, so they do not share a cache line with the above. */
	_Alignas(64) _Atomic uint64_t routes_version;
	_Atomic uint64_t lease_ms;     /* mesh_lease_us(); stored after the routes that it is for */
	_Atomic uint64_t catch_up;     /* mesh_catch_up() + 1; 0: gossip has not run yet */
	_Atomic uint64_t user_sources; /* mesh_user_sources() */
	_Atomic uint64_t clock_check;  /* mesh_clock_check() */
	_Alignas(64) struct gossip_commit commit;
	struct mesh_routes routes[2];
	struct gossip_acks acks[2];
	struct gossip_status status[2];
	struct gossip_definition_acks definition_acks[2];
	_Atomic uint64_t term_ms; /* mesh_term_ms(); stored before the routes of that term */
	_Alignas(64) struct gossip_closed closed;
	_Alignas(64) struct gossip_losses losses;
	_Atomic uint64_t needs_workers; /* mesh_needs_workers() */
};
_Static_assert(sizeof(struct gossippage) <= GOSSIPPAGE_BYTES, "fits its segment");

/* Copies the status, with counts in range and texts printable. Returns false if it is stale. */
bool gossippage_status(const struct gossippage *page, uint64_t mono_ms, struct gossip_status *ret);

/* Returns whether the node serves clients yet. Gossip normally ends MESH_SYNCING; while it does
 * not run, that state lapses here after consistency-wait. */
enum mesh_catch_up gossippage_catch_up(const struct gossippage *page, const struct clockpage *clock,
				       const struct settings *settings, uint64_t mono_ms);

/* Copies the routes, with counts and indexes in range and hosts printable. Returns the version
 * that they have, or 0 if there are none yet or they changed too often to be read. */
uint64_t gossippage_routes(const struct gossippage *page, struct mesh_routes *ret);

/* Under `writers = primary`: returns true if gossip runs and hears the quorum, so that the routes
 * can be trusted. Call it before reading them. */
static inline bool gossippage_has_lease(const struct gossippage *page, uint64_t mono_ms)
{
	return mono_ms < atomic_load_explicit(&page->lease_ms, memory_order_acquire);
}

/* The same, but it also holds for a short time after the lease: enough to name the primary to a
 * client, which a restart of gossip should not interrupt. In strong mode a replica has no lease,
 * and a wrong name does no harm, so there it is enough that gossip runs. */
static inline bool gossippage_is_recent(const struct gossippage *page, uint64_t mono_ms)
{
	const struct gossip_status *status = &page->status[atomic_load(&page->status_version) & 1];
	if (atomic_load(&page->commit.is_recovery_saved))
		return mono_ms < status->mono_ms + GOSSIP_STATUS_STALE_MS;
	return mono_ms < atomic_load(&page->lease_ms) + GOSSIP_RECENT_MS;
}

static inline struct partset gossippage_closed(const struct gossippage *page)
{
	struct partset closed;
	for (unsigned i = 0; i < PARTSET_WORDS; i++)
		closed.word[i] = atomic_load_explicit(&page->closed.word[i], memory_order_acquire);
	return closed;
}

/* Returns true if reads of the closed partitions no longer wait. */
static inline bool gossippage_refuses_reads(const struct gossippage *page, uint64_t mono_ms)
{
	const uint64_t since_ms = atomic_load(&page->closed.since_ms);
	return since_ms != 0 && mono_ms >= since_ms + GOSSIP_CLOSED_WAIT_MS;
}

enum commit_state {
	COMMIT_DONE,
	COMMIT_PENDING,
	COMMIT_UNKNOWN, /* for good: the node has taken another primary's data since */
};

/* Strong mode. Call it before a command runs. */
static inline uint64_t gossippage_leadership(const struct gossippage *page)
{
	return atomic_load_explicit(&page->commit.leadership, memory_order_acquire);
}

/* Returns the shard's commit position. Only a later gossippage_leadership() says whose log it is
 * in. */
static inline uint64_t gossippage_committed(const struct gossippage *page, unsigned shard)
{
	return atomic_load_explicit(&page->commit.position[shard], memory_order_acquire);
}

/* Says whether a reply may leave that shows the shard as of a backlog position. `mono_ms` must be
 * read after the command has run. A replica, with leadership 0, needs no lease: it may be stale. */
static inline enum commit_state gossippage_commit_state(const struct gossippage *page,
							uint64_t leadership, unsigned shard,
							uint64_t position, uint64_t mono_ms)
{
	const bool is_done = atomic_load_explicit(&page->commit.position[shard],
						  memory_order_acquire) >= position &&
			     (leadership == 0 || gossippage_has_lease(page, mono_ms));
	if (gossippage_leadership(page) != leadership)
		return COMMIT_UNKNOWN;
	return is_done ? COMMIT_DONE : COMMIT_PENDING;
}

/* A point in the order of this node's writes. */
struct write_position {
	const uint64_t *backlogs; /* by shard */
	unsigned shards;
	struct definition_position definitions;
};

static inline struct definition_position definition_position_now(const struct shardpage *shard_0,
								 const struct clockpage *clock)
{
	return (struct definition_position){ shard_0->replica.libraries_stamp,
					     clock->users_changed_us };
}

/* Counts the peers that have acknowledged the position. Returns the smallest number of them that
 * receive any one of `partitions`, or all if that set is empty. */
unsigned gossippage_count_acks(const struct gossippage *page, const struct write_position *position,
			       const struct partset *partitions);
/* Returns true if every connected peer has acknowledged the position. */
bool gossippage_is_acked(const struct gossippage *page, const struct write_position *position);
/* Like gossippage_count_acks(), for the peers that have those writes on disk. */
unsigned gossippage_count_durable(const struct gossippage *page,
				  const struct write_position *position,
				  const struct partset *partitions);
/* Returns false while a majority of the voters lacks the users of that users_changed_us. */
bool gossippage_has_committed_users(const struct gossippage *page, uint64_t changed_us);

/* Copies the positions that a peer has acknowledged. They are 0 if it is not connected. */
void gossippage_acked_by(const struct gossippage *page, unsigned node_id, unsigned shards,
			 uint64_t *ret);

/* Returns the replication offset of a peer, or with 0 of this node, as of the last status. */
uint64_t gossippage_offset(const struct gossippage *page, unsigned node_id);

/* Returns how many peers count for min-replicas-to-write: the fewest for any one of `partitions`,
 * or for any served partition if that is NULL or empty. `page` is NULL on a standalone node. */
unsigned gossippage_good_peers(const struct gossippage *page, const struct settings *settings,
			       uint64_t mono_ms, const struct partset *partitions);

unsigned gossip_status_connected(const struct gossip_status *status);

/* Returns the row of another member, or NULL. */
const struct mesh_peer_status *gossip_status_member(const struct gossip_status *status,
						    unsigned node_id);

/* Returns true if the peer, which may be NULL, has a working link to this node. */
static inline bool gossip_peer_is_connected(const struct mesh_peer_status *peer)
{
	return peer != NULL && peer->state >= MESH_PEER_PAUSED && peer->state <= MESH_PEER_ONLINE;
}

/* Returns true if writes flow between this node and the peer, directly or through a relay. */
static inline bool gossip_peer_is_up(const struct mesh_peer_status *peer)
{
	return peer->state == MESH_PEER_ONLINE || peer->state == MESH_PEER_SYNCING ||
	       peer->state == MESH_PEER_RELAYED;
}

/* Milliseconds since a wall-clock time of the status; -1 for never. */
int64_t gossip_age_ms(uint64_t then_ms, uint64_t now_ms);

void replica_totals_add(struct replica_totals *totals, const struct shardpage *page);

/* "string", "list" and so on; "type" for a conflict between two types. */
const char *conflict_kind_name(unsigned kind);

#endif
