/* The member table: one row for each node id that has ever been in the cluster (ADR 53). Rows merge
 * by a total order, so all nodes that have seen the same rows hold the same table.
 *
 * A node's incarnation is the time at which its data directory was created empty, or 0 if the
 * directory already had data. Removing a node bans the incarnations before that moment: the id can
 * return, but its old data cannot.
 *
 * Pure; any process. Decoders trust nothing.
 */
#ifndef BULKHEAD_MESH_TABLE_H
#define BULKHEAD_MESH_TABLE_H

#include <inttypes.h>

#include "bulkhead/crdt/wire.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/mesh/vote_state.h"
#include "bulkhead/mesh/partset.h"
#include "bulkhead/mesh/primary.h"

enum {
	MEMBERS_MAX = 128,
	MEMBER_ROWS_MAX = 255, /* with removed nodes; a vector has no room for more ids either */
	MEMBER_ADDRESS_SIZE = 176,
	MEMBERSHIP_SEEDS_MAX = 32,
	MEMBERSHIP_SEED_SIZE = 264,
	MEMBERSHIP_NAME_SIZE = 128,
	MEMBERSHIP_TEXT_MAX = 65000,
	CLUSTER_ID_SIZE = 17, /* as text */
};

#define MEMBER_FILE_NAME "bulkhead.members" /* in the data directory */
#define CLUSTER_ID_FORMAT "%016" PRIx64

enum member_state { MEMBER_ACTIVE, MEMBER_LEAVING, MEMBER_LEFT, MEMBER_FORGOTTEN };

struct member {
	uint32_t node_id;
	uint32_t state;      /* enum member_state */
	uint64_t removed_ms; /* the id's latest removal, which bans lower incarnations; 0: none */
	uint32_t version;    /* raised by the node itself when it changes its state or address */
	char address[MEMBER_ADDRESS_SIZE]; /* of its peer port; empty: it cannot be dialed */
};

/* Set by `cluster rebalance`: the node that ranks first in each partition, or 0. */
struct pins {
	uint64_t version; /* the highest wins; 0: there has been none */
	uint16_t node[BH_PARTITIONS];
};

/* A change of the placement rule that some member may not have made yet (mesh/rule_change.c). */
struct rule_change {
	uint32_t rule_hash; /* of the new rule, which is odd; one of those below; 0: no change */
	bool refuses_writes;
};

/* The states before a change. Older releases take them for a failed change, and forget them. */
enum {
	RULE_MAY_CHANGE = 2, /* every member with this node's rule has its writes */
	RULE_POSTPONED = 4,  /* the node keeps its rule until then, against its setting */
};

/* Of a replica of a primary (mesh/sync/prefix/integrity.c). */
enum data_state {
	DATA_WHOLE,   /* it is that of a cut of the primary */
	DATA_LOADING, /* it will be once the redo file is loaded */
	DATA_TORN,    /* it will be only with the help of a peer */
};

/* What a node saves. */
struct member_table {
	unsigned node_id;
	char cluster_name[MEMBERSHIP_NAME_SIZE];
	uint64_t incarnation;
	uint64_t cluster_id;    /* 0: none yet; may be a proposal (ADR 86) */
	bool is_read_only;      /* no peer would get further writes */
	unsigned protocol;      /* the version that the cluster uses; 0 stands for the oldest */
	struct partset dropped; /* by an earlier release, and not back yet (mesh/catch_up.c) */
	struct partset lost; /* with damaged files, until they are copied (mesh/shard_repair.c) */
	enum data_state data_state;
	bool was_empty; /* when it became torn, and it has acknowledged no write since */
	struct rule_change rule_change;
	struct pins pins;
	struct writers_mode writers;
	struct vote_state vote_state; /* all 0 outside strong mode */
	struct leadership_record primary[BH_PARTITIONS];
	unsigned rows, seeds;
	struct member row[MEMBER_ROWS_MAX]; /* in order of arrival */
	/* The node that last answered at each address of `peers`. */
	struct membership_seed {
		unsigned node_id;
		char address[MEMBERSHIP_SEED_SIZE];
	} seed[MEMBERSHIP_SEEDS_MAX];
};

/* An even id is a proposal. Returns 0 until all members have saved it, which makes it odd. */
static inline uint64_t cluster_id_in_force(uint64_t id)
{
	return id % 2 != 0 ? id : 0;
}

static inline bool member_is_removed(const struct member *row)
{
	return row->state >= MEMBER_LEFT;
}

const char *member_state_name(enum member_state state);
/* Returns true if `a` replaces `b`, a row of the same node. */
bool member_supersedes(const struct member *a, const struct member *b);

/* A row is a line of text, on the wire as in the file. */
void member_encode(const struct member *row, struct buf *out);
/* Consumes one line. Returns false if it is malformed. */
bool member_decode(struct wire *in, struct member *ret);

/* Likewise, but no line stands for version 0, and decoding it returns false. */
void pins_encode(const struct pins *pins, struct buf *out);
bool pins_decode(struct wire *in, struct pins *ret);

/* Likewise, with no line for the oldest version. Decoding returns that one if there is no line. */
void protocol_encode(unsigned version, struct buf *out);
unsigned protocol_decode(struct wire *in, unsigned newest);

/* Likewise, with no line for 0. */
void cluster_id_encode(uint64_t id, struct buf *out);
uint64_t cluster_id_decode(struct wire *in);

/* Returns the mode in force at a node that starts with this table, which may be NULL. */
struct writers_mode membership_writers(const struct member_table *saved, bool prefers_primary,
				       bool is_auto);

/* Returns a bit for each of the shards that has a lost partition. */
uint64_t membership_lost_shards(const struct member_table *table, unsigned shards);

/* Appends at most MEMBERSHIP_TEXT_MAX bytes. */
void membership_encode(const struct member_table *ms, struct buf *out);
/* Returns false, with *ret undefined, if the text is malformed or cut short. */
bool membership_decode(struct slice text, struct member_table *ret);

#endif
