/* The mark of a partition that has a part of a spooled diff. */
#ifndef BULKHEAD_CRDT_DIFF_UNFINISHED_H
#define BULKHEAD_CRDT_DIFF_UNFINISHED_H

#include "replica-local.h"

struct unfinished {
	uint64_t id;        /* of the diff */
	struct vector goal; /* covers every dot that the diff can have added */
};

/* Returns false if the partition has no mark. */
bool unfinished_read(const struct replica *r, unsigned partition, struct unfinished *ret);
/* In the open transaction. NULL removes the mark. */
void unfinished_write(struct replica *r, unsigned partition, const struct unfinished *mark);
/* Makes `is_unfinished` and the gate follow the marks. At the start, and after they may have
 * changed. */
void unfinished_refresh(struct replica *r);
/* Appends WORKER_UNFINISHED if there are marks, or were at the last report. */
void unfinished_report(struct replica *r, struct buf *out);

#endif
