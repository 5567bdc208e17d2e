/* Delivers published messages to the proxies that have subscribers. */
#ifndef BULKHEAD_WORKER_REQUEST_MESSAGES_H
#define BULKHEAD_WORKER_REQUEST_MESSAGES_H

#include "worker.h"

/* The shard's post goes to the links' rings from now on, and what a predecessor left waiting
 * too. */
void messages_start(struct worker *w);
/* Once a turn: messages that waited for room. Own transactions. */
void messages_step(struct worker *w);
/* Between transactions: makes new messages visible, because proxies hold back other shards'
 * messages until then. */
void messages_publish(struct worker *w);
/* In a transaction: sets the link's shardpage.message_stamp. */
void messages_set_stamp(struct worker *w, const struct link *l, uint64_t stamp);
/* Would messages_step() do anything? */
bool messages_have_room(struct worker *w);
/* Nobody will read what waits for the link. Own transactions. */
void messages_drop(struct worker *w, struct link *l);

#endif
