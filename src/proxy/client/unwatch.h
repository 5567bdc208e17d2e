/* Stops watching a socket that other processes have open too. */
#ifndef BULKHEAD_PROXY_CLIENT_UNWATCH_H
#define BULKHEAD_PROXY_CLIENT_UNWATCH_H

#include <ev.h>

/* Like ev_io_stop(), but the kernel forgets the socket at once. `reader` must be its only active
 * watcher, and may be started again. */
void unwatch(struct ev_io *reader);

#endif
