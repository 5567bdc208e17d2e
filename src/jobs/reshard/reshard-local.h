/* What the files of an online reshard share.
 *
 *   reshard.c  the command, and the course from the checks to the cleanup
 *   checks.c   what refuses, ends or postpones a reshard
 *   builder.c  the process that fills the new shards
 *   switch.c   the pause in which they replace the old ones
 */
#ifndef BULKHEAD_JOBS_RESHARD_RESHARD_LOCAL_H
#define BULKHEAD_JOBS_RESHARD_RESHARD_LOCAL_H

#include "bulkhead/base/colocate.h"
#include "bulkhead/ipc/reshard.h"

#include "jobs-local.h"

struct reshard {
	const struct node *node;
	uint32_t from, to;
	char rule[COLOCATE_TEXT_SIZE]; /* of the new shards, as a value of the setting */
	bool changes_rule;
	bool has_wal;
	struct shard_set spare;        /* the new shards, and after the commit the old ones */
	char failure[SLOT_REASON_MAX]; /* "": none */
	bool is_outdated;              /* the failure is RESHARD_OUTDATED */
	bool is_decided;               /* the commit has begun, so nothing else can fail it */
	bool is_committed;
	bool keeps_old_files; /* because the commit may not be durable */
	unsigned attempts;    /* to switch */
	uint64_t longest_pause_ms;

	/* The estimate. */
	uint64_t keys, memory_bytes, disk_bytes;
	uint64_t disk_free, disk_reserve;

	struct {
		struct channel channel;
		enum reshard_step state; /* its last report */
		uint64_t heard_ms;
	} builder;
};

/* ---- checks.c ---- */

/* Records why the reshard ends, unless it has a cause already or is decided. */
void reshard_fail(struct reshard *r, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Calls reshard_fail() if this node cannot change its placement rule online. */
void checks_rule(struct reshard *r);

/* These three call reshard_fail(). The first is for the node's state at any time before the
 * switch. The second makes the estimate, and needs disk_free. The third is for the growing copy. */
void checks_node(struct reshard *r);
void checks_resources(struct reshard *r);
void checks_memory(struct reshard *r);

/* Returns what the switch has to wait for, or NULL. */
const char *checks_obstacle(const struct reshard *r);

/* ---- builder.c ---- */

/* Starts the builder and the workers' streams, or fails the reshard. So does the builder's end. */
void builder_start(struct reshard *r);
/* Returns how much of the data is copied, up to RESHARD_COPIED. */
unsigned builder_progress(const struct reshard *r);
/* Returns true if a cut now would leave the builder little to load and to sync. */
bool builder_is_current(const struct reshard *r);

/* ---- switch.c ---- */

void switch_begin(struct reshard *r);
/* Takes the steps that are due. Returns true once clients are served again. The reshard is then
 * committed, has failed, or needs another attempt. */
bool switch_advance(struct reshard *r);
/* Returns true while a replaced worker, which exits with a delay, may still read its shard. */
bool switch_has_old_worker(const struct reshard *r);
/* Lets the proxies unmap the old arenas. */
void switch_release(struct reshard *r);

#endif
