/* What WAITAOF waits for: that the logs of all shards are on the disk up to where they end now.
 * Every write that was answered before is in front of that. */
#ifndef BULKHEAD_PROXY_ROUTING_SAVING_H
#define BULKHEAD_PROXY_ROUTING_SAVING_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/limits.h"

struct saving {
	uint64_t end[BH_SHARDS_MAX];
	bool is_in_vain; /* for replicas too, of which there are none */
};

void saving_begin(struct saving *s, bool is_in_vain);
/* Without a log: never. */
bool saving_is_done(const struct saving *s);
/* Is there nothing more to wait for? */
bool saving_is_over(const struct saving *s);
/* How many logs of a node, and how many replicas, have it. */
void saving_write(const struct saving *s, struct buf *reply);

#endif
