/* Detects a checkpoint or snapshot whose file operation does not return, and logs the stall and its
 * end. The WAL does not show this while no client writes. Supervisor only. */
#ifndef BULKHEAD_REPORT_HEALTH_CHECKPOINT_WATCH_H
#define BULKHEAD_REPORT_HEALTH_CHECKPOINT_WATCH_H

#include <stdint.h>

#include "bulkhead/ipc/shardpage.h"

struct supervisor;

/* Of one shard, by enum copier_kind. */
struct checkpoint_watch {
	uint64_t job[COPIER_KINDS];       /* checkpoint_words.disk_job at the last tick */
	uint64_t waited_ms[COPIER_KINDS]; /* for how long it has been that one */
};

/* Call on every tick. */
void checkpoint_watch_tick(struct supervisor *sup, uint32_t elapsed_ms);

/* Returns how long the shard's file operation has run if that counts as a stall, else 0. */
uint64_t checkpoint_watch_stalled_ms(const struct supervisor *sup, uint32_t shard);

#endif
