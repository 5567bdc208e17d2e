/* Barriers, by which a request waits for other members (ADR 130). A proxy names the time from which
 * it waits, and goes on when a barrier that began later has passed. Times are this node's monotonic
 * ones. */
#ifndef BULKHEAD_MESH_BARRIER_H
#define BULKHEAD_MESH_BARRIER_H

#include <stdint.h>

struct mesh;

enum barrier_kind {
	/* The workers have every write that a primary acknowledged before it began, unless a
	 * failover has lost that write. */
	BARRIER_READ,
	/* The workers of all peers that are heard have the libraries and index definitions that
	 * this node had when it began. It also passes after BARRIER_DEFINITIONS_MS. */
	BARRIER_DEFINITIONS,
	BARRIER_KINDS,
};

enum { BARRIER_DEFINITIONS_MS = 1000 };

/* Makes the next steps work until mesh_barrier_us() is above `since_us`. 0 asks for nothing. */
void mesh_want_barrier(struct mesh *m, enum barrier_kind kind, uint64_t since_us);
/* Returns when the last barrier that has passed began. */
uint64_t mesh_barrier_us(const struct mesh *m, enum barrier_kind kind);

#endif
