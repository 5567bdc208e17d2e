/* The state of primary/crash.c and sync/culprits.c (ADR 125). */
#ifndef BULKHEAD_MESH_STATE_CRASH_H
#define BULKHEAD_MESH_STATE_CRASH_H

#include <stdbool.h>
#include <stddef.h>

#include "bulkhead/ipc/culprit.h"

/* How long each stage of a handover may take while a shard is recovering. */
enum { CRASH_WAIT_US = 300 * 1000 };

/* A local shard from its worker's crash until the successor has reported. Otherwise all 0. */
struct channel_crash {
	uint64_t due_us; /* when the node stops waiting for it */
	/* As of this step: it runs no request before it has read the routes of the last step, */
	bool is_stopped;
	uint64_t backlog_end; /* and it has no write after this position */
};

struct crashes {
	bool is_due;               /* for some shard */
	uint64_t abandoned_shards; /* as in the routes */
	bool has_final_cut;        /* causal mode: the peers were sent a cut without a round */
};

struct culprits {
	struct culprit own[CULPRITS_MAX], heard[CULPRITS_MAX];
	size_t own_count, heard_count;
	uint64_t version;       /* of `own` */
	uint64_t hold_until_us; /* clients wait for `heard` to reach the proxies; 0: they do not */
};

#endif
