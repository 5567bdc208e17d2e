/* Copies bytes between clients and the primary, unchanged and without waiting for the mirror. */
#ifndef BULKHEAD_CTL_SHADOW_RELAY_H
#define BULKHEAD_CTL_SHADOW_RELAY_H

#include "shadow/wire.h"

/* Starts listening. Returns 0 or a negative errno. */
int relay_open(const struct address *listen_at, const struct address *primary, size_t tap_bytes);
/* Closes the listener and all client connections. */
void relay_close(void);

#endif
