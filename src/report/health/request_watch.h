/* Detects a shard that one request holds for seconds, as its coordinator or as a participant, and
 * logs that and its end. The worker keeps its heartbeat meanwhile. Also samples its CPU time.
 * Supervisor only. */
#ifndef BULKHEAD_REPORT_HEALTH_REQUEST_WATCH_H
#define BULKHEAD_REPORT_HEALTH_REQUEST_WATCH_H

#include <stdint.h>

#include "health/saturation.h"

struct supervisor;

struct request_watch {
	uint64_t loop_turns; /* of the worker, at the last tick */
	uint64_t held_ms;    /* for how long it has been in a request without a change of them */
	struct saturation saturation;
};

/* Call on every tick. */
void request_watch_tick(struct supervisor *sup, uint32_t elapsed_ms);

/* Returns how long a request has held the shard if that counts as too long, else 0. */
uint64_t request_watch_held_ms(const struct supervisor *sup, uint32_t shard);

#endif
