/* The state of an upgrade, for the layers below upgrade.c, which alone changes it. */
#ifndef BULKHEAD_SUPERVISOR_UPGRADE_STATE_H
#define BULKHEAD_SUPERVISOR_UPGRADE_STATE_H

#include <stdbool.h>
#include <stdint.h>

struct upgrade_state {
	enum { UPGRADE_IDLE, UPGRADE_CHECKING, UPGRADE_STOPPING } phase;
	bool is_check_only;
	bool is_restart;   /* the node stops as for a shutdown, and its settings may change */
	bool keeps_memory; /* the result of the last check */
	uint64_t client;   /* the admin client that waits while the roles stop */
};

/* Returns true while the roles are being stopped for an upgrade. */
static inline bool upgrade_is_stopping(const struct upgrade_state *upgrade)
{
	return upgrade->phase == UPGRADE_STOPPING;
}

/* Returns true while they are being stopped for a successor that takes over the memory. */
static inline bool upgrade_keeps_memory(const struct upgrade_state *upgrade)
{
	return upgrade_is_stopping(upgrade) && upgrade->keeps_memory;
}

#endif
