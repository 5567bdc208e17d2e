/* The state of membership/: the member table, failure detection and leaving. */
#ifndef BULKHEAD_MESH_STATE_MEMBERSHIP_H
#define BULKHEAD_MESH_STATE_MEMBERSHIP_H

#include "bulkhead/mesh/mesh.h"
#include "util/containers.h"

#define REMOVED_ADVICE \
	"it refuses writes, and can rejoin only with an empty data directory; " \
	"bulkheadctl export can still read its data"

enum { PEER_DOWN_US = 2000 * 1000 }; /* of silence, by default and at most */

struct address;
struct peer;

struct leave {
	uint64_t read_only_us; /* since when the workers know; 0: not yet */
	bool has_goal;
	uint64_t round; /* counts goals */
	struct stored_vector goal[BH_PARTITIONS];
};

/* down-after-milliseconds. A shorter time than PEER_DOWN_US shortens the leases that this node
 * gives, and a longer one only delays failovers. So no lease outlasts the wait of a process that
 * has just started, whatever settings its predecessor and its peers have. */
struct detection {
	uint64_t setting_us;
	uint64_t silence_us; /* after which a peer is not heard; at most PEER_DOWN_US */
	uint64_t changed_us; /* when that last changed */
};

struct vetting {
	enum { VETTING_OVER, VETTING_DUE, VETTING_ON } stage;
	uint64_t began_us;
};

/* The member table with which a stable watermark last advanced; until it has, the saved one. */
struct awaited {
	uint64_t version;
	unsigned rows;
	bool is_member[MEMBER_ROWS_MAX]; /* by row */
	uint64_t stable_ms;              /* 0: it has not advanced */
};

/* What a peer's first link has shown. */
enum acquaintance {
	ACQUAINTANCE_KNOWN,   /* or new, or reported */
	ACQUAINTANCE_LOADING, /* no watermark waited for it, and its data is not known yet */
	ACQUAINTANCE_UNKNOWN,
};

/* The last node whose discarded or unawaited data has appeared, and when this node noticed it. */
struct revival {
	unsigned node_id; /* 0: none */
	uint64_t noticed_us;
};

/* The clock in the latest HELLO, and when that arrived; all 0: there has been none. */
struct peer_clock {
	uint64_t wall_ms, seen_us;
};

struct members {
	struct member_table table;           /* row 0 is this node's; the seeds are not kept here */
	uint8_t row_number[NODE_ID_MAX + 1]; /* index + 1 */
	struct peer *peer[MEMBER_ROWS_MAX];
	uint64_t digest; /* of all rows */

	/* `version` counts the changes that have to be saved. The others are values that it had. */
	uint64_t version, saved_version, rows_version, changed_version[MEMBER_ROWS_MAX];
	uint64_t pins_version, protocol_version;
	unsigned protocol_max,
		saved_protocol; /* the newest that this node speaks; the one on disk */
	bool is_stored;         /* the driver saves the table */
	bool is_removal_known;  /* a member has refused this node as removed */

	char address[MEMBER_ADDRESS_SIZE]; /* that this node's row should have */
	unsigned announcements;            /* how often it may still be corrected */
	uint64_t reach_version;
	struct detection detection;
	uint64_t saved_cluster_id;       /* the one that peers are told */
	uint64_t agreed_hash, agreed_us; /* cluster_id.c: the membership hash, and since when */
	struct leave leave;
	struct vetting vetting;
	struct awaited awaited[BH_SHARDS_MAX];
	struct revival revived;
	struct peer_clock peer_clock;
};

struct link_reach {
	uint64_t version;                  /* sent */
	uint64_t instance[MESH_PEERS_MAX]; /* that the peer hears, by slot; 0: none */
	uint64_t rival_us;                 /* since when a member hears another node with its id */
};

struct link_leave {
	uint64_t asked;   /* the round of this node whose goal the peer has reached */
	uint64_t request; /* of durable_ask(), for that round */
};

#endif
