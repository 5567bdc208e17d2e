/* What the nodes of a cluster agree on under `writers = primary` (docs/cluster/FAILOVER.md,
 * ADR 71). Plain data; any process. mesh/routes.h says how a process learns who is primary now.
 */
#ifndef BULKHEAD_MESH_PRIMARY_H
#define BULKHEAD_MESH_PRIMARY_H

#include <stdbool.h>
#include <stdint.h>

#define PRIMARY_TERM_MAX (1ull << 40)

/* Why a node became primary. The numbers are part of the peer protocol and of the member file. */
enum primary_reason {
	REASON_FIRST,
	/* Handovers: no write is lost or concurrent. */
	REASON_SHUTDOWN,
	REASON_LEAVE,
	REASON_PLACEMENT,
	REASON_COMMAND,
	REASON_UNHEALTHY,
	/* Failovers. */
	REASON_DOWN,
	REASON_UNFINISHED,
	REASON_FORCED,
	REASON_RESTART,
	REASON_REELECTED, /* strong mode */
	REASON__COUNT
};

static inline bool reason_is_handover(enum primary_reason reason)
{
	return reason >= REASON_SHUTDOWN && reason <= REASON_UNHEALTHY;
}

static inline const char *reason_text(enum primary_reason reason)
{
	static const char *const texts[REASON__COUNT] = {
		"first election",
		"handover: the previous primary was shut down",
		"handover: the previous primary was leaving the cluster",
		"handover: the placement prefers this node",
		"handover: requested by an operator",
		"handover: the previous primary could not serve",
		"failover: the previous primary was down or cut off",
		"failover: the previous primary could not complete a handover",
		"failover: forced by an operator",
		"failover: it resumed after a restart while a member was unreachable",
		"the previous primary was elected again",
	};
	return reason < REASON__COUNT ? texts[reason] : "unknown";
}

enum handover_kind {
	NO_HANDOVER,
	HANDOVER_AUTOMATIC,
	HANDOVER_REQUESTED, /* by an operator; it may still wait for its turn */
};

/* The primary of one partition. The higher term wins, then the higher node id. */
struct leadership_record {
	uint64_t term;     /* 0: there has been none, or the node is alone; never sent or saved */
	uint64_t since_ms; /* wall clock */
	uint64_t instance; /* of the gossip process that was named; not saved */
	uint16_t node_id;
	uint8_t reason; /* enum primary_reason */
};

static inline uint64_t leadership_rank(const struct leadership_record *record)
{
	return record->term << 16 | record->node_id;
}

static inline bool leadership_equals(const struct leadership_record *a,
				     const struct leadership_record *b)
{
	return leadership_rank(a) == leadership_rank(b) && a->since_ms == b->since_ms &&
	       a->instance == b->instance && a->reason == b->reason;
}

/* The mode that is in force. The higher version wins, then `has_primary`. */
struct writers_mode {
	uint64_t version; /* 0: a new node's own choice, which yields to any cluster's */
	bool has_primary;
};

/* What one node is the primary of, and its latest record. */
struct primary_share {
	uint32_t node_id, partitions, reason;
	uint64_t term, since_ms;
};

#endif
