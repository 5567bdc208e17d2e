/* Executes requests, each in a transaction. */
#ifndef BULKHEAD_WORKER_REQUEST_SERVE_H
#define BULKHEAD_WORKER_REQUEST_SERVE_H

#include "worker.h"

/* Returns true for a WATCH that its proxy may have answered already (PROTOCOLS 3, "WATCH"). */
static inline bool serve_is_early_watch(const struct request_head *head)
{
	return head->command == COMMAND_shard_watch && (head->flags & REQUEST_QUIET);
}

/* Runs the record at the link's applied position, whose head is `head`; is_void skips the
 * execution. */
void serve_request(struct worker *w, struct link *l, const struct request_head *head,
		   uint64_t position, bool is_void);
/* The same for the single that ahead_next() has returned from w->ahead, and for the short ones that
 * follow it there. Returns how many it has taken. */
unsigned serve_run(struct worker *w, struct link *l, const struct request_head *head,
		   uint64_t position);
/* Answers the request that has crashed a predecessor with an error, without running it. */
void serve_lose(struct worker *w, struct link *l, const struct request_head *head,
		uint64_t position, const char *text);

/* Loads the record's arguments, from `ahead` if they are there, and fills *x. False: the record is
 * invalid. */
bool serve_open(struct worker *w, struct ahead *ahead, struct link *l,
		const struct request_head *head, uint64_t position, struct exec *x);
/* Returns true if the request may run, given w->room. Otherwise the refusal is its reply. */
bool serve_admits(struct worker *w, struct exec *x, const struct request_head *head);
/* Undoes what an invalid record has done so far, answers it with an error and reports its proxy.
 * The ring is read on, because other shards commit their parts of the transactions that follow in
 * it. */
void serve_reject(struct worker *w, struct link *l, const struct request_head *head,
		  uint64_t position, const char *why);

#endif
