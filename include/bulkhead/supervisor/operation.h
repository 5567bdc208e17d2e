/* The operations of operations.def, and the state of the one that replaces the supervisor. */
#ifndef BULKHEAD_SUPERVISOR_OPERATION_H
#define BULKHEAD_SUPERVISOR_OPERATION_H

#include <stdbool.h>
#include <stdint.h>

enum operation {
#define OPERATION(id, phrase, refused_by, waits_for) OPERATION_##id,
#include "bulkhead/supervisor/operations.def"
#undef OPERATION
	OPERATION__COUNT
};

/* The set with that one operation. */
#define OP(id) (UINT32_C(1) << OPERATION_##id)

enum { OPERATION_WAIT_MS_MAX = 600000 };

/* Only upgrade.c changes it. */
struct upgrade_state {
	bool is_stopping;    /* the roles, for a new supervisor; the others may be set earlier */
	enum operation kind; /* UPGRADE, NODE_RESTART, RESTORE or RULE_CHANGE */
	bool keeps_memory;   /* the result of the last check */
	uint64_t client;     /* the admin client that waits while the roles stop */
};

/* Returns true while the roles are being stopped for that operation. */
static inline bool upgrade_is_for(const struct upgrade_state *upgrade, enum operation kind)
{
	return upgrade->is_stopping && upgrade->kind == kind;
}

/* Returns true while they are being stopped for a successor that takes over the memory. */
static inline bool upgrade_keeps_memory(const struct upgrade_state *upgrade)
{
	return upgrade->is_stopping && upgrade->keeps_memory;
}

#endif
