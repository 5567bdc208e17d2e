/* A run: consecutive short requests of one ring that share a transaction, and so one commit and one
 * WAL frame. Every request begins a run; serve.c concludes the last one as it would a lone one. */
#ifndef BULKHEAD_WORKER_REQUEST_RUN_H
#define BULKHEAD_WORKER_REQUEST_RUN_H

#include "worker.h"

/* Before the transaction of a request that others may join. */
void run_begin(struct worker *w);
/* After a handler: returns the next request if it may join the open transaction, or NULL. */
const struct ahead_record *run_next(struct worker *w, struct link *l,
				    const struct request_head *head, const struct exec *x);
/* Writes the reply of the request that has run, and makes *x that of `next`. */
void run_advance(struct worker *w, struct link *l, const struct request_head *head,
		 const struct ahead_record *next, struct exec *x);
/* Before the last request's reply: adds the earlier replies to the transaction, and takes the
 * earlier requests' share out of the time. */
void run_close(struct worker *w, struct link *l);
/* Before the commit, for which no request is to blame if it crashes. */
void run_disown(struct worker *w);
/* After the commit. */
void run_count(struct worker *w);
/* Rolls the run back. Its requests, which end at `end`, then run one at a time. */
void run_abandon(struct worker *w, struct link *l, uint64_t end);

#endif
