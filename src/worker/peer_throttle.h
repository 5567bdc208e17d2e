/* Slows peers' writes to indexed keys down to the rate of indexing, while searches wait for it. */
#ifndef BULKHEAD_WORKER_PEER_THROTTLE_H
#define BULKHEAD_WORKER_PEER_THROTTLE_H

#include "worker.h"

/* After merging what one read from gossip has brought; `tail` was changes_words.tail before that.
 * Returns true if it has stopped the channel's watcher, which it will start again. */
bool peer_throttle_pause(struct worker *w, uint64_t tail);

#endif
