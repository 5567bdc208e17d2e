/* Applies the conflict table of operations.def to the node. */
#ifndef BULKHEAD_JOBS_OPERATIONS_H
#define BULKHEAD_JOBS_OPERATIONS_H

#include "bulkhead/supervisor/task.h"

struct conflict {
	enum { CONFLICT_NONE, CONFLICT_WAIT, CONFLICT_REFUSE } verdict;
	enum operation rival; /* unless the verdict is CONFLICT_NONE */
	const char *why;      /* the rival's phrase; NULL: there is none */
};

/* Decides whether `wanted` may begin beside a set of running operations. A refusal takes precedence
 * over a wait. */
struct conflict conflicts_judge(enum operation wanted, uint32_t running);

/* Decides whether `wanted` may begin now. */
struct conflict operations_judge(const struct node *node, enum operation wanted);

#endif
