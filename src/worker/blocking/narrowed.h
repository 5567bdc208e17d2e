/* Pops that this shard runs alone, on the assumption that their keys on other shards have nothing
 * (REQUEST_NARROWED; PROTOCOLS 3, "Pops"). */
#ifndef BULKHEAD_WORKER_BLOCKING_NARROWED_H
#define BULKHEAD_WORKER_BLOCKING_NARROWED_H

#include "worker.h"

/* Returns false if the request may not be narrowed: its handler could create a foreign key here. */
bool narrowed_is_allowed(const struct request_head *head);
/* After the handler, in its transaction. Sets x->needs_all if the assumption no longer holds or
 * the command has found nothing, so that it is undone and its proxy looks again. */
void narrowed_validate(const struct worker *w, const struct link *l,
		       const struct request_head *head, struct exec *x);

#endif
