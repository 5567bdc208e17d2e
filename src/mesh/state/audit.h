/* The state of the digest audit (ADR 55); its messages are in bulkhead/crdt/audit.h. */
#ifndef BULKHEAD_MESH_STATE_AUDIT_H
#define BULKHEAD_MESH_STATE_AUDIT_H

#include "bulkhead/crdt/audit.h"
#include "bulkhead/mesh/mesh.h"

enum { AUDIT_COPIES_MAX = 1 + MESH_PEERS_MAX };

/* A node that takes part in a round. The first is the coordinator. */
struct audit_copy {
	unsigned node_id;
	uint64_t opened_us; /* of its connection, which must last */
	bool is_awaited;
	enum audit_result result;
	struct buf answer[AUDIT__COUNT]; /* the latest to each request */
};

/* A key on which the copies disagree. */
struct finding {
	unsigned db;
	struct slice name;                 /* in an answer */
	uint64_t bytes;                    /* of the largest copy */
	uint64_t digest[AUDIT_COPIES_MAX]; /* 0: absent */
};

struct audit_round {
	struct audit_head head; /* of the current request */
	uint64_t asked_us;
	unsigned copies; /* 0: there is no round */
	bool has_all_copies;
	struct audit_copy copy[AUDIT_COPIES_MAX];
	struct buf findings;
	size_t next_finding;
	unsigned source; /* of the repair under way */
	uint64_t divergent, repaired, unrepaired;
	char report[MESH_ERROR_SIZE];
};

/* The latest request for a partition, until the worker has completed it. */
struct audit_relay {
	unsigned asker; /* a node id */
	struct audit_head head;
	struct buf request;
	bool is_sent;
	uint64_t due_us;
};

struct mesh_audit {
	uint64_t interval_ms; /* 0: this node begins no round */
	uint64_t pass_us, rounds;
	unsigned passed; /* partitions of this pass */
	struct audit_round round;

	/* The additional pass after an unknown member has appeared. */
	unsigned unknown_id; /* 0: there is none */
	unsigned hurried;    /* partitions so far */

	struct partset relaying;
	struct audit_relay relay[BH_PARTITIONS];
	uint64_t unrepaired[BH_PARTITIONS];
	struct mesh_audit_status status;
};

#endif
