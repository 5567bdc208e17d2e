/* How bulkhead-export is started, and told what to write (ADR 22).
 *
 *   0  orders: a socket, for the export of a running server; else anything
 *   1  where the RDB file goes
 *   2  messages
 *   3  a pipe that it closes when it has opened all files of the log that it will read: until then
 *      nobody may remove any; for a snapshot, a socket with one CONTROL_SNAPSHOT message per
 *      shard, which carries its file
 *
 *	exporter → orders   one byte, EXPORT_READY: it has the newest checkpoints; not for a
 *	                    snapshot
 *	orders → exporter   struct export_order
 *
 * and with EXPORT_FOR_REPLICA, so that the proxy can first find the file's place in the feed:
 *
 *	exporter → orders   EXPORT_READY: the file's point in time is fixed
 *	orders → exporter   EXPORT_READY
 */
#ifndef BULKHEAD_IPC_EXPORT_H
#define BULKHEAD_IPC_EXPORT_H

#include <stdint.h>

#include "bulkhead/ipc/limits.h"

enum { EXPORT_ORDERS_FD = 0, EXPORT_OUT_FD = 1, EXPORT_HOLD_FD = 3 };

/* In the data directory of a node that runs, or last ran, with a replication factor. */
#define EXPORT_PARTIAL_MARK_NAME "bulkhead.partial"

#define EXPORT_READY '\n'

enum export_flag {
	/* As the reply to SYNC: "$EOF:", a mark and CR LF, the file, the mark */
	EXPORT_MARKED = 1u << 0,
	/* or "$", the length and CR LF, the file, for who does not know marks. */
	EXPORT_COUNTED = 1u << 1,
	EXPORT_ONLY_LIBRARIES = 1u << 2, /* of functions, and no keys */
	/* With each key when, or how often, it was used. The supervisor says so with --flags,
	 * because that depends on maxmemory-policy. */
	EXPORT_LRU = 1u << 3,
	EXPORT_LFU = 1u << 4,
	EXPORT_VALKEY = 1u << 5,      /* field TTLs in Valkey's format instead of Redis' */
	EXPORT_FOR_REPLICA = 1u << 6, /* nothing is left out, even if Valkey cannot load it */
};

struct export_order {
	uint32_t abi, shards;
	uint32_t flags; /* enum export_flag */
	uint32_t pad;
	/* By shard: the log counts up to here. All that is before these positions is one point in
	 * time. */
	uint64_t position[BH_SHARDS_MAX];
};

#endif
