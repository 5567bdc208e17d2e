/* Blocked clients. */
#ifndef BULKHEAD_WORKER_BLOCKING_WAITERS_H
#define BULKHEAD_WORKER_BLOCKING_WAITERS_H

#include "worker.h"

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
