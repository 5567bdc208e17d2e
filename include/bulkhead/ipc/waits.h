/* How long the clients of a proxy wait, and for what (ADR 266). Only that proxy writes it. */
#ifndef BULKHEAD_IPC_WAITS_H
#define BULKHEAD_IPC_WAITS_H

#include <stdint.h>

#include "bulkhead/ipc/histogram.h"
#include "bulkhead/ipc/limits.h"

/* docs/operate/MONITORING.md describes them. If a request has several, the last one counts. */
enum wait_cause {
	CAUSE_NONE, /* the client does not wait, or it has asked to */
	CAUSE_OTHER,
	CAUSE_PROXY,
	CAUSE_SEARCH,
	CAUSE_MEMORY,
	CAUSE_PAUSE,
	CAUSE_FAILOVER,
	CAUSE_REPLICAS,
	CAUSE_SHARD,
	CAUSE_DISK,
	CAUSE_RESTART,
	WAIT_CAUSES
};

static inline const char *wait_cause_name(enum wait_cause cause)
{
	static const char *const names[WAIT_CAUSES] = {
		[CAUSE_NONE] = "none",         [CAUSE_OTHER] = "other",
		[CAUSE_PROXY] = "busy_proxy",  [CAUSE_SEARCH] = "search",
		[CAUSE_MEMORY] = "memory",     [CAUSE_PAUSE] = "pause",
		[CAUSE_FAILOVER] = "failover", [CAUSE_REPLICAS] = "replicas",
		[CAUSE_SHARD] = "busy_shard",  [CAUSE_DISK] = "disk",
		[CAUSE_RESTART] = "restart",
	};

	return names[cause];
}

struct wait_stats {
	/* From the arrival of a request to its reply, unless the proxy answers at once. */
	uint64_t requests[LATENCY_BUCKETS], request_us;
	/* The sum over all clients, estimated from samples. */
	uint64_t cause_us[WAIT_CAUSES];
	uint64_t shard_us[BH_SHARDS_MAX]; /* CAUSE_SHARD, where the shard is known */
};

#endif
