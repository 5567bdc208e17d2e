/* What the peers' clocks say of this node's (ADR 167). */
#ifndef BULKHEAD_MESH_CLOCK_CHECK_H
#define BULKHEAD_MESH_CLOCK_CHECK_H

/* The numbers are in the gossip page. */
enum clock_check {
	CLOCK_CHECK_PENDING, /* a peer may still answer */
	CLOCK_CHECK_AHEAD,   /* no peer accepts it, and the last one that answered is behind it */
	CLOCK_CHECK_PASSED,  /* or there is none to compare with */
};

#define CLOCK_AHEAD_TEXT "this node's clock is ahead of its peers', so its shards do not start"
#define CLOCK_AHEAD_ADVICE \
	"correct the wrong clock, or set serve-while-syncing = yes and reload to use this one"

struct mesh;

/* For the driver of mesh/mesh.h, after a step. */
enum clock_check mesh_clock_check(const struct mesh *m);

#endif
