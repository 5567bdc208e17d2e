/* What jobs may do with the shards' shared memory, and the steps by which a reshard replaces it. */
#ifndef BULKHEAD_SUPERVISOR_SHARDS_H
#define BULKHEAD_SUPERVISOR_SHARDS_H

#include "bulkhead/supervisor/channel.h"
#include "bulkhead/supervisor/roles.h"

/* Descriptors of one shard; the second of each pair can only be mapped read-only. */
struct shard_segments {
	int arena, arena_ro;
	int page, page_ro;
	int replies, replies_ro;
	int bell;
};

enum { SEGMENT_NAME_BYTES = 64 };
/* Writes a segment's name in the descriptor store. `set` is 0, unless a reshard has made it. */
void segments_name(char name[SEGMENT_NAME_BYTES], const char *kind, uint32_t index, uint32_t set);

/* Sends the escrow's agent its segments. */
void segments_send_agent(const struct node *node, struct channel *to);

/* Measures the node and publishes the figures in the clock page. */
void memory_measure(const struct node *node);

/* Returns the bytes that the host has free or can reclaim; UINT64_MAX if it does not tell. */
uint64_t memory_available(void);

/* ---- the node page, which tells the next supervisor what it may take over ---- */

/* A reshard's set of shards is complete, and no worker runs. From now on the next supervisor takes
 * over that set, unless there is a WAL that has another count or rule. */
void nodepage_prepare_shards(const struct node *node, uint32_t number, uint32_t count,
			     const char *rule);
/* Records the outcome. No worker may start before that. */
void nodepage_settle_shards(const struct node *node, bool is_committed);

/* Waits for the end of the previous instance, and gives up its memory. Before nodepage_open(). */
void nodepage_discard(const struct node *node);

/* From now on the next supervisor takes over. */
void nodepage_complete(const struct node *node);

/* Returns true if the next supervisor will not take over, whatever is in the store. */
bool nodepage_is_torn(const struct node *node);

/* Returns the word in which logswitch.c keeps its state. */
_Atomic uint64_t *nodepage_wal_state(const struct node *node);

/* ---- shards that do not serve: those that a reshard is building, or has replaced ---- */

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
int shard_set_create(const struct node *node, struct shard_set *set, uint32_t count);

/* Hands the segments to the service manager. Returns 0, -EAGAIN to be called again, or another
 * negative errno. */
int shard_set_store(const struct node *node, struct shard_set *set);

/* Returns the bytes of memory that the set takes. */
uint64_t shard_set_bytes(const struct shard_set *set);

/* Sends the builder the old shards' pages and the set. */
void shard_set_send(const struct node *node, const struct shard_set *set, struct channel *to);

/* Frees a part of the memory, even if others still map it. Returns true once all is free. It is
 * for a disk thread, where one long job would count as a stall. */
bool shard_set_empty(struct shard_set *set);

/* Takes the segments out of the service manager's store and closes them. Returns false to be
 * called again. */
bool shard_set_discard(struct shard_set *set);

/* ---- the switch ---- */

/* The steps that involve the supervisor's higher layers. */
struct shard_hooks {
	/* Starts the next processes early, for so many shards (0: kills them). Returns true once
	 * none is still loading. */
	bool (*prepare)(const struct node *node, uint32_t shards);
	bool (*has_lagging_peer)(const struct node *node);
	/* Asks all roles but the proxies to stop, or kills those that are still finishing. */
	void (*stop)(const struct node *node, bool is_now);
	/* Exchanges the set with the node's shards, which have no workers. */
	void (*replace)(const struct node *node, struct shard_set *set, const char *rule);
	/* Sends the proxies the new shards. */
	void (*attach)(const struct node *node);
	/* Starts the workers and gossip again. */
	void (*start)(const struct node *node);
	/* Continues what has waited for the end of the pause. */
	void (*resume)(const struct node *node);
};

/* Returns true while a worker has yet to drain the requests of a dead proxy. */
bool segments_have_dead_requests(const struct node *node);

/* Reports a clean exit if the worker has declared itself done. Its threads may still run, so
 * no successor may take over its shard yet. */
void early_exit_check_retired(const struct node *node, uint32_t shard);

/* Kills such a process of this slot, if it exists. Returns true once no thread of it can run. */
bool early_exit_end_retired(const struct node *node, uint32_t shard, pid_t pid);

/* True if the child was reported early and still exists. */
bool early_exit_is_unreaped(pid_t pid);

#endif
