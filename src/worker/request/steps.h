#ifndef BULKHEAD_WORKER_REQUEST_STEPS_H
#define BULKHEAD_WORKER_REQUEST_STEPS_H

#include "bulkhead/command/transaction.h"
#include "bulkhead/store/tx.h"
#include "worker.h"

/* Ends the open transaction's bookkeeping for the record at `position`. */
static inline void settle(struct worker *w, struct link_position *pos,
			  const struct request_head *head, uint64_t position)
{
	pos->applied = position + head->bytes;
	if (request_is_sequenced(head)) {
		uint64_t done = atomic_load_explicit(&w->page->done, memory_order_relaxed);
		if (head->order <= done)
			return; /* of a proxy that uses a key of the past */
		tx_touch(&w->shard, &w->page->done, sizeof(w->page->done));
		atomic_store_explicit(&w->page->done, head->order, memory_order_relaxed);
	}
}

/* Import mode shows expired keys to the follower, whose master may have extended their TTLs. Its
 * clients must neither see nor remove them. A write gets here only if it is retried. */
static inline bool is_replica_read(const struct exec *x)
{
	return x->may.is_read_only && !(exec_flags(x) & CMD_WRITE);
}

/* What keeps this command from running for want of memory, given w->room, or NULL. Only the
 * node's and the arena's limits count if `is_hard`. */
const char *serve_memory_refusal(struct worker *w, const struct exec *x, bool is_hard);
/* Returns true if expired keys stay in place, unseen, while this command runs. */
bool serve_keeps_expired(const struct worker *w, const struct exec *x);
/* What the next transaction changes, it changes in this request. */
void serve_set_origin(struct worker *w, const struct request_head *head);
/* From here on a crash is this request's. */
void serve_mark_open(struct worker *w, const struct link *l, uint64_t position, struct exec *x);
/* In the open transaction: writes w->reply as the record's reply, with `flags` (enum reply_flag),
 * and moves the positions behind it. Returns the time that it took, in us. */
uint32_t serve_record(struct worker *w, struct link *l, const struct request_head *head,
		      uint64_t position, const struct exec *x, uint16_t flags);
/* After the handler: if it found nothing and waits, makes what the proxy is to know of it the reply
 * and returns the record's flag, else 0. `here`: it is to wait in this shard's table. */
uint16_t serve_note_waiting(struct worker *w, struct exec *x, bool here);
/* No request is running any more; its memory is freed. */
void serve_forget(struct worker *w);
/* What INFO counts of a request. */
struct tally {
	uint16_t command;
	bool is_single, has_run, is_error;
	uint32_t usec;
};
void serve_count(struct worker *w, const struct tally *t);
/* After the commit: counts it, and forgets what is open. */
void serve_close(struct worker *w, const struct request_head *head, const struct exec *x,
		 bool has_run, uint32_t usec);

#endif
