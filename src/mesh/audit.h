/* The digest audit (ADR 55); its messages are in bulkhead/crdt/audit.h.
 *
 *   audit.c         the coordinator of a round
 *   audit_compare.c what it makes of the answers
 *   audit_relay.c   every node: passes requests to its workers, paces them, and keeps the status
 */
#ifndef BULKHEAD_MESH_AUDIT_H
#define BULKHEAD_MESH_AUDIT_H

#include "bulkhead/crdt/audit.h"
#include "bulkhead/mesh/mesh.h"
#include "containers.h"

struct worker_channel;

enum { AUDIT_COPIES_MAX = 1 + MESH_PEERS_MAX };

/* A node that takes part in a round. The first is the coordinator. */
struct audit_copy {
	unsigned node_id;
	uint64_t opened_us; /* of its connection, which must last */
	bool is_awaited;
	enum audit_result result;
	struct buf answer[AUDIT_END]; /* the latest to each request */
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

	struct partset relaying;
	struct audit_relay relay[BH_PARTITIONS];
	uint64_t unrepaired[BH_PARTITIONS];
	struct mesh_audit_status status;
};

/* ---- audit.c ---- */
void audit_step(struct mesh *m, bool is_tick);
void audit_on_answer(struct mesh *m, unsigned node_id, struct wire *in);
void audit_free(struct mesh *m);

/* ---- audit_compare.c; false: an answer is malformed ---- */
/* Appends the buckets whose keys are to be listed: as many as one round handles. */
bool audit_compare_sums(const struct audit_round *round, struct buf *out);
/* Fills round->findings. */
bool audit_compare_lists(struct audit_round *round);
/* Returns the copy that the others should adopt, or -1 if nothing tells which is right. */
int audit_choose_source(const struct finding *f, unsigned copies);

/* ---- audit_relay.c ---- */
void audit_relay_on_request(struct mesh *m, unsigned node_id, struct wire *in);
void audit_relay_on_answer(struct mesh *m, const struct worker_channel *channel, struct wire *in);
void audit_relay_step(struct mesh *m);

#endif
