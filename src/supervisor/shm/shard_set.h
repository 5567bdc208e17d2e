/* The segments of shards that do not serve: those that a reshard is building, or has replaced. */
#ifndef BULKHEAD_SUPERVISOR_SHM_SHARD_SET_H
#define BULKHEAD_SUPERVISOR_SHM_SHARD_SET_H

#include "supervisor.h"

struct shard_set {
	uint32_t count;
	uint32_t number; /* part of the segments' names: nodepage.shard_set */
	uint32_t stored; /* so many of its descriptors are in the service manager's store */
	struct spare_shard {
		struct shard_segments segments;
		int crashpage_fd;
		const struct crashpage *crashpage;
	} shard[BH_SHARDS_MAX];

	/* Where shard_set_empty() continues. */
	uint32_t emptied;
	int64_t emptied_bytes;
};

/* Creates empty segments. Returns 0 or a negative errno; the set must be discarded either way. */
int shard_set_create(struct supervisor *sup, struct shard_set *set, uint32_t count);

/* Hands the segments to the service manager. Returns 0, -EAGAIN to be called again, or another
 * negative errno. */
int shard_set_store(const struct supervisor *sup, struct shard_set *set);

/* Returns the bytes of memory that the set takes. */
uint64_t shard_set_bytes(const struct shard_set *set);

/* Exchanges the set with the node's shards, which have no workers, and sets sup->node.shards. Call it
 * before the node page names the new set. */
void shard_set_exchange(struct supervisor *sup, struct shard_set *set);

/* Frees a part of the memory, even if others still map it. Returns true once all is free. It is
 * for a disk thread, where one long job would count as a stall. */
bool shard_set_empty(struct shard_set *set);

/* Takes the segments out of the service manager's store and closes them. Returns false to be
 * called again. */
bool shard_set_discard(struct shard_set *set);

#endif
