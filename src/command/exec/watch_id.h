/* Whoever watches keys is named by the first argument of a request. */
#ifndef BULKHEAD_COMMAND_EXEC_WATCH_ID_H
#define BULKHEAD_COMMAND_EXEC_WATCH_ID_H

#include <stdbool.h>

struct exec;
struct watcher_id;

/* False: it is none, and the proxy that has sent it breaks the rules. */
bool watch_read_id(struct exec *x, struct watcher_id *ret);

#endif
