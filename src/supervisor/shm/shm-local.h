/* The shared memory: its segments, and what the supervisor publishes there. */
#ifndef BULKHEAD_SUPERVISOR_SHM_SHM_LOCAL_H
#define BULKHEAD_SUPERVISOR_SHM_SHM_LOCAL_H

#include "bulkhead/supervisor/shards.h"

#include "supervisor.h"

/* ---- allowance.c ---- */
/* Works out how much data each shard may keep under node-memory (ADR 162). No I/O. */

/* All of one measurement. */
struct allowance_figures {
	uint64_t limit;
	/* What the 90 % and the 97 % line leave for arenas and indexes together. */
	int64_t tight_bytes, full_bytes;
	uint64_t index_bytes;    /* that the present data needs */
	uint64_t headroom_bytes; /* of searchpage.def */
	/* Sums over the shards; see struct shard_claim for the last two. */
	uint64_t data_bytes, overhead_bytes, stuck_bytes;
};

/* Returns how much data a shard may keep that has `data_bytes` now; at least 1. */
uint64_t allowance_of(const struct allowance_figures *f, uint64_t data_bytes);

/* ---- clock.c: The clock page and steps of the system clock. ---- */

/* Fills in the new clock page: start time, run id, hash seed. */
void clock_page_init(struct clockpage *page);

/* An earlier node's page: the hash seed stays, the run is a new one. Fatal if it is
 * no clock page. */
void clock_page_resume(struct clockpage *page);

/* Logs a warning if the system clock has jumped since the last call. */
void clock_log_step(const struct node *node);

/* ---- memory.c: How much memory the node uses, by the kernel's books. ---- */

/* Finds out what pages the kernel gives for arenas now, and logs it if it is news. At start, and
 * with each worker that is started. */
void memory_probe_pages(struct supervisor *sup);

/* The memory that recovery must not exceed: the machine's or cgroup's, unless node-memory allows
 * more. 0: no limit. A dataset above a lower node-memory still loads, and can then only shrink. */
uint64_t memory_load_limit(const struct supervisor *sup);

/* ---- segments.c ---- */
/* All shared segments, doorbells and their descriptors: made here, held for as long as the node
 * lives. */

/* Creates everything that lives as long as the node, or takes it over from an earlier one
 * (node->is_adopted). Fatal when the machine refuses, or what came back is not what it should be.
 * Once, at start, after nodepage_open(). `keeps_link` says whether a proxy's request segment stays
 * in use. */
void segments_open(struct supervisor *sup, bool (*keeps_link)(const struct slot *proxy));

/* Creates a segment and a read-only descriptor of it. Returns 0 or a negative errno. */
int segments_create_pair(const char *name, uint64_t bytes, int *fd, int *fd_ro);

void segments_send(struct channel *to, enum segment_kind kind, uint32_t index, uint64_t bytes,
		   bool writable, int fd);
/* Sends a proxy the segments and doorbells of all shards. */
void segments_send_shards(struct slot *proxy);

/* Hands a new process everything it may see, as messages on its channel. */
void segments_send_worker(struct slot *worker);
void segments_send_proxy(struct slot *proxy);
void segments_send_gossip(struct slot *gossip);
void segments_send_search(struct slot *search);

/* The request segment of a proxy generation, or NULL. */
struct request_generation *segments_requests(struct supervisor *sup, uint32_t slot,
					     uint64_t generation);

/* Returns the slot's request segment that is not dead, or NULL. After a handover its generation is
 * that of an earlier process. */
struct request_generation *segments_live_requests(const struct slot *proxy);

/* True if the place for this generation's request segment is free: the generation that used it
 * before has been drained by every shard. */
bool segments_can_add_requests(const struct supervisor *sup, uint32_t slot, uint64_t generation);

/* Creates the request segment of the proxy's generation and hands it to every worker that has
 * its segments. Returns 0; -EAGAIN: the service manager does not listen just now, try again; or
 * another negative errno. */
int segments_add_requests(struct slot *proxy);

/* The proxy of this request segment is dead, and void_from is known: before anybody else gets the
 * bakery page. */
void segments_note_death(struct supervisor *sup, uint32_t slot,
			 const struct request_generation *req);

/* The supervisor's hold on a drained request segment ends. */
void segments_drop_requests(struct supervisor *sup, uint32_t slot, struct request_generation *req);

/* Exchanges the set with the node's shards, which have no workers, and sets node->shards. Call it
 * before the node page names the new set. */
void shard_set_exchange(struct supervisor *sup, struct shard_set *set);

/* Forgets what node_shard_page() has mapped, when a reshard replaces the shards. */
void segments_unmap_shard_pages(void);

#endif
