/* The simulator's part for `writers = primary`: the proxies, the workers' fence and the checker. */
#ifndef BULKHEAD_TESTS_SIM_PRIMARY_H
#define BULKHEAD_TESTS_SIM_PRIMARY_H

#include "bulkhead/mesh/routes.h"
#include "sim.h"

/* What the node's gossip page holds. It outlives gossip, but not the machine. */
struct fence {
	bool has_routes, has_primary, is_draining;
	struct partset writable;
	uint64_t version, lease_us, arena_epoch[SHARDS_MAX];
};

/* Cleared by sim_init(). */
struct primaries {
	bool is_checked, is_cluster;
	bool has_damaged_shard; /* one has lost writes that the others have kept */
	bool may_idle;          /* the nodes report no clients */
	unsigned quorum;        /* failover-quorum */
	enum mesh_writers writers[NODES_MAX];
	uint64_t down_after_ms[NODES_MAX];
	struct mesh_preferences preferences[NODES_MAX];
	struct mesh_host host[NODES_MAX];
	struct fence fence[NODES_MAX];
	uint64_t rank[NODES_MAX][BH_PARTITIONS]; /* of the last row seen at each node */
	struct partset failed_over;    /* since all nodes last agreed and had all writes */
	unsigned first[BH_PARTITIONS]; /* the node that has won the latest first election */
	struct partset first_by_half;  /* a first election had no majority */
	uint64_t handovers, failovers, checked_writes;
};

extern struct primaries primaries;

/* Before sim_start(). */
void primary_enable(bool is_cluster);
void primary_before_step(struct node *n);
void primary_after_step(struct node *n);
void primary_note_power_off(struct node *n);
/* Sets the shard's fence from the routes and the lease, as a worker does. */
void primary_move_fence(struct worker *w);
/* Returns true if the node's worker would run a write to the tag now. */
bool primary_accepts(struct node *n, unsigned tag);
/* Before each tracked write: no concurrent writes without a failover. */
void primary_check_write(struct node *n, unsigned tag);
/* Returns true if every copy has to be a prefix of the primary's history. */
bool primary_keeps_prefixes(void);
/* Returns true if the node's open partitions have a write without an earlier one of its origin. */
bool primary_shows_hole(struct node *n);
/* Returns the one node that accepts writes to the tag, or NULL. Fails if there are two. */
struct node *primary_of(unsigned tag);

#endif
