/* The table of operations.def, as pure functions. */
#ifndef BULKHEAD_JOBS_OPERATIONS_CONFLICTS_H
#define BULKHEAD_JOBS_OPERATIONS_CONFLICTS_H

#include <stdint.h>

enum operation {
#define OPERATION(id, phrase, refused_by, waits_for) OPERATION_##id,
#include "operations/operations.def"
#undef OPERATION
	OPERATION__COUNT
};

/* The set with that one operation. */
#define OP(id) (UINT32_C(1) << OPERATION_##id)

struct conflict {
	enum { CONFLICT_NONE, CONFLICT_WAIT, CONFLICT_REFUSE } verdict;
	enum operation rival; /* unless the verdict is CONFLICT_NONE */
	const char *why;      /* the rival's phrase; NULL: there is none */
};

/* Decides whether `wanted` may begin beside a set of running operations. A refusal takes precedence
 * over a wait. */
struct conflict conflicts_judge(enum operation wanted, uint32_t running);

#endif
