/* Detects a WAL that has work to do and makes no progress, and logs the stall and its end. A disk
 * that hangs returns no error, so the worker has none to report. Supervisor only. */
#ifndef BULKHEAD_REPORT_HEALTH_WAL_WATCH_H
#define BULKHEAD_REPORT_HEALTH_WAL_WATCH_H

#include <stdint.h>

#include "bulkhead/ipc/limits.h"

struct supervisor;

struct wal_watch {
	uint64_t position;  /* the LSN that was synced, or under appendfsync no written */
	uint64_t waited_ms; /* for how long work has waited without a change of it */
	uint64_t disk_job;  /* log_words.disk_job at the last tick */
};

/* Call on every tick. */
void wal_watch_tick(struct supervisor *sup, uint32_t elapsed_ms);

/* Returns how long the shard's WAL has made no progress if that counts as a stall, else 0. */
uint64_t wal_watch_stalled_ms(const struct supervisor *sup, uint32_t shard);

#endif
