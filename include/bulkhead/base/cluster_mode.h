/* The cluster's mode: the properties that follow from the settings node-id, consistency, writers,
 * replication-factor and cluster-enabled. Any process.
 *
 * Code asks for the property that it depends on, as in `cluster_mode(s).reads_need_primary`. Only
 * this file and the validation of settings read those settings; scripts/check-style enforces that.
 * tests/unit/test_cluster_mode.c lists every valid set-up with its properties.
 *
 * Whether a running cluster has primaries is not here. The members agree on that at run time
 * (mesh/primary/mode.c), and each process finds the result in mesh_routes.has_primary.
 */
#ifndef BULKHEAD_BASE_CLUSTER_MODE_H
#define BULKHEAD_BASE_CLUSTER_MODE_H

#include "bulkhead/base/settings.h"

struct cluster_mode {
	bool is_member; /* the node replicates with peers; otherwise it is standalone */

	/* Placement and redirection */
	bool has_cluster_protocol; /* clients find keys by hash slot, and follow MOVED */
	bool has_all_keys;         /* otherwise partitions move between nodes */
	bool has_one_role;         /* a primary leads all partitions, so the others are replicas */

	/* Who writes */
	bool prefers_primary;   /* a new cluster has primaries */
	bool has_auto_writers;  /* the operator has not chosen who writes */
	bool has_consensus;     /* Raft elects the primary, and the node keeps a vote state */
	bool switches_in_round; /* all shards begin and stop leading at one point of their order */

	/* The order of peers' writes */
	bool has_rounds;      /* all shards merge them together (crdt/round.h) */
	bool merges_causally; /* each waits for its dependencies, which any node may have written */

	/* Replies */
	bool replies_need_majority; /* so the arenas may have writes that no client must see yet */
	bool holds_replies;         /* for that majority, or until the WAL is synced */
	bool reads_need_primary;    /* and its lease, unless the client has sent READONLY */

	/* The settings themselves, to be announced to peers or printed. */
	enum settings_writers wanted_writers;
	unsigned factor, factor_max;
	const char *consistency_name;
};

/* Returns the mode of these settings. It is derived at each use, because a stored copy would be
 * stale after CONFIG SET. Once inlined, only the property that the caller reads is computed. */
static inline __attribute__((always_inline)) struct cluster_mode cluster_mode(
	const struct settings *s)
{
	const bool is_member = s->node_id != 0;
	const bool is_causal = s->consistency == CONSISTENCY_CAUSAL;
	const bool is_strong = s->consistency == CONSISTENCY_STRONG;
	const bool has_factor = s->replication_factor != 0;
	const bool has_slots = s->cluster_enabled || has_factor;
	return (struct cluster_mode){
		.is_member = is_member,
		.has_cluster_protocol = has_slots,
		.has_all_keys = !has_factor,
		.has_one_role = !has_slots || is_strong,
		.prefers_primary = is_member && s->writers != WRITERS_ANY,
		.has_auto_writers = s->writers == WRITERS_AUTO,
		.has_consensus = is_strong,
		.switches_in_round = is_strong,
		.has_rounds = s->consistency != CONSISTENCY_EVENTUAL,
		.merges_causally = is_causal,
		.replies_need_majority = is_strong,
		.holds_replies = (s->appendonly && s->appendfsync == FSYNC_ALWAYS) || is_strong,
		.reads_need_primary = is_strong,
		.wanted_writers = (enum settings_writers)s->writers,
		.factor = (unsigned)s->replication_factor,
		.factor_max = (unsigned)s->replication_factor_max,
		.consistency_name = is_strong ? "strong" : (is_causal ? "causal" : "eventual"),
	};
}

/* Changes the settings to a mode without has_cluster_protocol. */
static inline void cluster_mode_drop_slots(struct settings *s)
{
	s->cluster_enabled = false;
	s->replication_factor = s->replication_factor_max = 0;
}

#endif
