#ifndef BULKHEAD_CRDT_DIFF_ANSWER_H
#define BULKHEAD_CRDT_DIFF_ANSWER_H

#include "replica-local.h"

/* Answers WORKER_DIFF_QUERY. */
void answer_serve(struct replica *r, struct wire *in, struct buf *out);

#endif
