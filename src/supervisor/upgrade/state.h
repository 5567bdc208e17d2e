/* The state of an upgrade, for the layers below upgrade.c, which alone changes it. */
#ifndef BULKHEAD_SUPERVISOR_UPGRADE_STATE_H
#define BULKHEAD_SUPERVISOR_UPGRADE_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include "operations/conflicts.h"

struct upgrade_state {
	bool is_stopping;    /* the other members count only while this is set */
	enum operation kind; /* UPGRADE, NODE_RESTART, RESTORE or RULE_CHANGE */
	bool keeps_memory;   /* the result of the last check */
	uint64_t client;     /* the admin client that waits while the roles stop */
};

/* Returns true while the roles are being stopped for a new supervisor. */
static inline bool upgrade_is_stopping(const struct upgrade_state *upgrade)
{
	return upgrade->is_stopping;
}

/* Returns true while they are being stopped for that operation. */
static inline bool upgrade_is_for(const struct upgrade_state *upgrade, enum operation kind)
{
	return upgrade->is_stopping && upgrade->kind == kind;
}

/* Returns true while they are being stopped for a successor that takes over the memory. */
static inline bool upgrade_keeps_memory(const struct upgrade_state *upgrade)
{
	return upgrade_is_stopping(upgrade) && upgrade->keeps_memory;
}

#endif
