/* Runs calls on the secondary, in the order of the primary's replies. Nothing here waits: a call
 * that cannot be queued or sent is dropped and counted. */
#ifndef BULKHEAD_CTL_SHADOW_MIRROR_H
#define BULKHEAD_CTL_SHADOW_MIRROR_H

#include "shadow/call.h"
#include "shadow/wire.h"

void mirror_init(const struct address *secondary, size_t queue_bytes_max, size_t sockets_max);

/* The counterpart of one client connection. It connects when it has a call to send. */
struct mirror_link *mirror_link_create(void);
/* No more calls follow; it is destroyed after the last one. */
void mirror_link_release(struct mirror_link *link);
/* Credentials with which it logs in whenever it connects; `password` NULL: none. */
void mirror_link_set_login(struct mirror_link *link, const struct arg *user,
			   const struct arg *password);

/* Takes over a prepared call. False if it was dropped. */
bool mirror_add(struct mirror_link *link, struct call *c);

bool mirror_is_idle(void);
/* Drops all calls, at the end. */
void mirror_abandon(void);

#endif
