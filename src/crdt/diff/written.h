#ifndef BULKHEAD_CRDT_DIFF_WRITTEN_H
#define BULKHEAD_CRDT_DIFF_WRITTEN_H

#include "replica-local.h"

/* Of the tasks that wait on either side. Beyond it, writes outrun the comparison. */
enum { TASKS_BYTES_MAX = 8 << 20 };

/* Appends a task for each unit that was written since the partition had the vector `since`: a
 * TASK_FETCH if the receiver has that write, and else a TASK_RESEND. Returns false if the backlog
 * cannot tell, or they are too many. */
bool written_list(struct replica *r, unsigned partition, const struct vector *since,
		  const struct vector *receiver, struct buf *out);

#endif
