/* Messages of an online reshard (ADR 126). All have the type CONTROL_RESHARD, or CONTROL_RESHARD_FD
 * if they carry a descriptor.
 *
 *   worker ── stream ──> builder (bulkhead-export --reshard) ──> new arenas, shardpages and wal.new
 *
 * The builder's control socket is its standard input. It gets the clock page, the old shardpages
 * and the new segments as CONTROL_SEGMENT, then a RESHARD_STREAM for each old shard, and last
 * RESHARD_BUILD.
 */
#ifndef BULKHEAD_IPC_RESHARD_H
#define BULKHEAD_IPC_RESHARD_H

#include <stdint.h>

#define RESHARD_BUILDER_OPTION "--reshard"

enum reshard_step {
	/* To a worker. It stops copying when the builder closes the stream. */
	RESHARD_STREAM, /* + fd, a stream socket; the builder gets the other end */
	RESHARD_CUT,    /* the STOP that follows ends the stream */

	/* To a proxy, which echoes the message once it has done the step. */
	RESHARD_PAUSE,   /* start no command, and finish those in flight */
	RESHARD_DETACH,  /* take blocked commands back, and then send nothing more */
	RESHARD_UNMAP,   /* no echo: the new shards' segments, bells and states follow */
	RESHARD_ATTACH,  /* empty the request rings, and use those shards; + their rule */
	RESHARD_RESTORE, /* register subscriptions and blocked commands again */
	RESHARD_RESUME,  /* no echo: serve clients */
	RESHARD_RELEASE, /* no echo: the old arenas are empty, so unmapping them is quick */

	/* To the builder: + fd, the data directory; struct reshard_order, and the old and the new
	 * colocate rule, each with a NUL. */
	RESHARD_BUILD,
	/* From the builder. */
	RESHARD_BEHIND,   /* its files have much that is not synced */
	RESHARD_CURRENT,  /* they have little */
	RESHARD_BUILT,    /* the new shards are complete, and their files durable */
	RESHARD_FAILED,   /* the cause follows as text */
	RESHARD_OUTDATED, /* it has ended, but a new copy may succeed: split_is_outdated() */
};

struct control_reshard {
	uint32_t step;   /* enum reshard_step */
	uint32_t number; /* tells an echo from a late one, and a cut from an earlier one */
};

struct reshard_order {
	uint64_t layout_hash;
	uint32_t abi;
	uint32_t has_wal, has_huge_pages, pad;
	uint64_t disk_reserve; /* free bytes that the builder leaves to the running WAL */
};

#endif
