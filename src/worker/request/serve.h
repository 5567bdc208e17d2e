/* Executes requests, each in a transaction, and publishes their replies. */
#ifndef BULKHEAD_WORKER_REQUEST_SERVE_H
#define BULKHEAD_WORKER_REQUEST_SERVE_H

#include "worker.h"

/* Runs what can be run now, bounded per link. Returns true if anything was done. */
bool serve_turn(struct worker *w);
/* Reads the time and the pause that requests are judged by. To be called when the requests have
 * been seen: this process may lose its CPU at any moment, and a key whose time was over when a
 * client asked for it must not be found. */
void serve_look_around(struct worker *w);
/* Runs the record at the link's applied position, whose head is `head`; is_void skips the
 * execution. */
void serve_request(struct worker *w, struct link *l, const struct request_head *head,
		   uint64_t position, bool is_void);
/* Makes everything committed on this link visible and wakes its proxy. */
void serve_publish(struct worker *w, struct link *l);
/* The same, and rings for the proxy if there is something that it was not rung for. */
void serve_announce(struct worker *w, struct link *l);
/* Wakes the proxies that have not been woken for replies already published. Publishes nothing, so a
 * long request can call it inside its transaction. */
void serve_ring_for_published(struct worker *w);
/* Answers the record at `position` with an error without running it. */
void serve_refuse(struct worker *w, struct link *l, const struct request_head *head,
		  uint64_t position, const char *text);

/* What keeps this command from running for want of memory, or NULL; `room` is what came of making
 * some, and only the node's and the arena's limits count if `is_hard`. */
const char *serve_memory_refusal(const struct worker *w, const struct exec *x,
				 enum evict_result room, bool is_hard);

/* The steps of it, for fence.c. */
/* Loads the record's arguments and fills *x. False: the link is broken. */
bool serve_open(struct worker *w, struct link *l, const struct request_head *head,
		uint64_t position, struct exec *x);
/* Scripts may write unless their command says otherwise. */
bool serve_may_write(const struct exec *x);
/* Returns true if expired keys stay in place, unseen, while this command runs. */
bool serve_keeps_expired(const struct worker *w, const struct exec *x);
/* What the next transaction changes, it changes in this request. */
void serve_set_origin(struct worker *w, const struct request_head *head);
/* From here on a crash is this request's. */
void serve_mark_open(struct worker *w, const struct link *l, uint64_t position,
		     const struct exec *x);
/* In the open transaction: writes w->reply as the record's reply, with `flags` (enum reply_flag),
 * and moves the positions behind it. Returns the time that it took, in us. */
uint32_t serve_record(struct worker *w, struct link *l, const struct request_head *head,
		      uint64_t position, const struct exec *x, uint16_t flags);
/* After the handler: if it found nothing and waits, makes what the proxy is to know of it the reply
 * and returns the record's flag, else 0. `here`: it is to wait in this shard's table. */
uint16_t serve_note_waiting(struct worker *w, struct exec *x, bool here);
/* After the commit: counts it, and forgets what is open. */
void serve_close(struct worker *w, const struct request_head *head, const struct exec *x,
		 bool has_run, uint32_t usec);
/* Undoes what an invalid record has done so far, answers it with an error and reports its proxy.
 * The ring is read on, because other shards commit their parts of the transactions that follow in
 * it. */
void serve_reject(struct worker *w, struct link *l, const struct request_head *head,
		  uint64_t position, const char *why);

#endif
