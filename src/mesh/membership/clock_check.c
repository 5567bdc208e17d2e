/* A peer refuses a node whose clock is ahead of its own, so any link shows that this clock is
 * usable. Without one, the clock in the latest HELLO is carried forward by the monotonic clock. A
 * correction here therefore counts at once, and one on the peer with its next connection. */
#include "bulkhead/mesh/clock_check.h"

#include "membership/membership.h"

static bool is_ahead(const struct mesh *m)
{
	const struct peer_clock *theirs = &m->members.peer_clock;
	const uint64_t now_ms = theirs->wall_ms + elapsed_us(m, theirs->seen_us) / 1000;
	return theirs->wall_ms != 0 && m->now.wall_ms > now_ms + CLOCK_SET_BACK_MS;
}

enum clock_check mesh_clock_check(const struct mesh *m)
{
	if (m->links > 0 || m->catch_up.serves_while_syncing)
		return CLOCK_CHECK_PASSED;
	if (is_ahead(m))
		return CLOCK_CHECK_AHEAD;
	if (elapsed_us(m, m->created_us) < PEER_DOWN_US && reach_expects_link(m))
		return CLOCK_CHECK_PENDING;
	return CLOCK_CHECK_PASSED;
}
