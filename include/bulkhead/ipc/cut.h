/* Strong mode: the place of a cut in the cluster's log (ADR 97). Plain data; any process. */
#ifndef BULKHEAD_IPC_CUT_H
#define BULKHEAD_IPC_CUT_H

#include <stdbool.h>
#include <stdint.h>

struct cut_id {
	uint64_t term;  /* of the primary that made it; 0: there is none */
	uint64_t index; /* grows within the term */
};

static inline bool cut_precedes(struct cut_id a, struct cut_id b)
{
	return a.term != b.term ? a.term < b.term : a.index < b.index;
}

#endif
