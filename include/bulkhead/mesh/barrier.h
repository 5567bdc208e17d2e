/* The read barrier, by which a request waits for other members (ADR 130). A proxy names the time
 * from which it waits, and goes on when a barrier that began later has passed. The workers then
 * have every write that a primary acknowledged before, unless a failover has lost that write. Times
 * are this node's monotonic ones. */
#ifndef BULKHEAD_MESH_BARRIER_H
#define BULKHEAD_MESH_BARRIER_H

#include <stdint.h>

struct mesh;

/* Makes the next steps work until mesh_barrier_us() is above `since_us`. 0 asks for nothing. */
void mesh_want_barrier(struct mesh *m, uint64_t since_us);
/* Returns when the last barrier that has passed began. */
uint64_t mesh_barrier_us(const struct mesh *m);

#endif
