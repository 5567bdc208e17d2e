/* The keys of a watcher on this shard (store/watch.h). Worker only; does not block. */
#ifndef BULKHEAD_STORE_WATCH_KEYS_H
#define BULKHEAD_STORE_WATCH_KEYS_H

#include "bulkhead/store/watch.h"

/* Returns true if `matches` does for one of them. */
bool watch_any_key(const struct shard *sh, const struct watcher_id *id,
		   bool (*matches)(const struct key *k));

#endif
