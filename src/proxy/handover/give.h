/* The old proxy's side of a handover (ipc/handover.h). */
#ifndef BULKHEAD_PROXY_HANDOVER_GIVE_H
#define BULKHEAD_PROXY_HANDOVER_GIVE_H

#include "handover/record.h"
#include "proxy.h"

/* CONTROL_HANDOVER; takes over its descriptor. */
void handover_order(struct control_message *msg);

/* Finishes the requests in flight by calling `turn`, and passes the connections to the supervisor.
 * The process must exit next. Returns false at once if no handover was ordered. */
bool handover_give(void (*turn)(void));

/* Writes the client's record, and moves its output there. The caller frees the fields. */
void handover_record(struct client *c, struct record_head *head, struct buf field[FIELDS]);

#endif
