/* The interface of src/worker/blocking, with a section for each file. */
#ifndef BULKHEAD_WORKER_BLOCKING_BLOCKING_H
#define BULKHEAD_WORKER_BLOCKING_BLOCKING_H

#include "worker.h"

/* ---- departed.c ---- */

/* Tells whether the client of a blocking pop has left. */

/* Takes over the hangup set of a proxy slot (ipc/consumers.h). */
void departed_attach(unsigned slot, int fd);
/* Makes the handlers of blocking pops check their clients. Call it once the data is loaded. */
void departed_start(struct worker *w);
/* Forgets what the kernel has reported. Call it after the pushes whose elements are to be taken. */
void departed_refresh(void);
/* Returns true if the client had left by the last departed_refresh(). */
bool departed_has(const struct worker *w, const struct link *l, uint64_t client);

/* ---- narrowed.c ---- */

/* Pops that this shard runs alone, on the assumption that their keys on other shards have nothing
 * (REQUEST_NARROWED; PROTOCOLS 3, "Pops"). */

/* Returns false if the request may not be narrowed: its handler could create a foreign key here. */
bool narrowed_is_allowed(const struct request_head *head);
/* After the handler, in its transaction. Sets x->needs_all if the assumption no longer holds or
 * the command has found nothing, so that it is undone and its proxy looks again. */
void narrowed_validate(const struct worker *w, const struct link *l,
		       const struct request_head *head, struct exec *x);

/* ---- waiters.c ---- */

/* Blocked clients. */

/* NULL, or why the request, which found nothing, cannot wait. */
const char *waiters_refusal(struct worker *w, const struct exec *x);
/* After the commit of a record that says that it waits: takes it into the table. */
void waiters_add(struct worker *w, struct link *l, const struct request_head *head,
		 const struct exec *x);
/* False: the client does not wait here. */
bool waiters_cancel(struct worker *w, const struct link *l, uint64_t client);
/* After a two-phase commit of this client. If its keys here are gone, its turn ends now, so that
 * its cancellation need not wake the worker. */
void waiters_note_attempt(struct worker *w, const struct link *l, uint64_t client);
/* Returns true if this is a REQUEST_EARLY, and no element is reserved for its client. */
bool waiters_is_too_early(const struct worker *w, const struct link *l,
			  const struct request_head *head);
/* The link is gone. */
void waiters_remove_link(struct worker *w, const struct link *l);
/* Has something happened to a key that somebody waits for? */
bool waiters_are_ready(const struct worker *w);
/* Looks at all such keys. No transaction is open. */
void waiters_serve_ready(struct worker *w);
/* Did the last call find a reply ring full? */
bool waiters_are_stuck(const struct worker *w);
/* Called by the timer: what was kept for proxies that are late is others'. */
void waiters_tick(struct worker *w);
/* Returns true if a waiter has a deadline that waiters_tick() checks. */
bool waiters_need_tick(const struct worker *w);

/* The fence has opened for some keys, so their waiters may be served. */
void waiters_mark_all(struct worker *w);

#endif
