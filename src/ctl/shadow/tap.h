/* Watches the bytes of one relayed connection, pairs requests with the primary's replies, and hands
 * them to the mirror. It never affects the relay: what it cannot follow is only not mirrored. */
#ifndef BULKHEAD_CTL_SHADOW_TAP_H
#define BULKHEAD_CTL_SHADOW_TAP_H

#include <stddef.h>

/* It holds at most `bytes_max` each of a partial request, a partial reply and unanswered calls. */
struct tap *tap_create(size_t bytes_max);
void tap_destroy(struct tap *t);

void tap_request_bytes(struct tap *t, const char *bytes, size_t n);
void tap_reply_bytes(struct tap *t, const char *bytes, size_t n);

#endif
