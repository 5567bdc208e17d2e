/* Messages to the supervisor that must not be lost when its socket is full. */
#ifndef BULKHEAD_PROXY_CONTROL_OUTBOX_H
#define BULKHEAD_PROXY_CONTROL_OUTBOX_H

#include <stdbool.h>
#include <stddef.h>

#include "bulkhead/ipc/control.h"

enum { OUTBOX_BYTES_MAX = 4 << 20 };

/* Sends, or queues until the socket takes it; the order is kept. False if the queue is full or the
 * message too long: nothing was sent. A supervisor that is gone is noticed by the reading side. */
bool outbox_send(enum control_type type, const void *payload, size_t len, const void *tail,
		 size_t tail_len);

/* Returns the bytes in that queue. */
size_t outbox_backlog(void);

#endif
