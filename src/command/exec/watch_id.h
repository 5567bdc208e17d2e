/* Whoever watches keys is named by the first argument of a request. */
#ifndef BULKHEAD_COMMAND_EXEC_WATCH_ID_H
#define BULKHEAD_COMMAND_EXEC_WATCH_ID_H

#include "bulkhead/store/watch.h"

struct exec;

/* False: it is none, and the proxy that has sent it breaks the rules. */
bool watch_read_id(struct exec *x, struct watcher_id *ret);

/* An argument of shard_watched in place of the watcher. Any other count is then an error. */
struct watch_guess {
	struct watcher_id id;
	int64_t count;
};

#endif
