/*
 * The node page: what the next supervisor must know about the segments it gets back from the
 * service manager (fdstore.h). Written by the supervisor alone; no role ever maps it.
 *
 * It must be true at every instant, because this process can be killed at any: each fact is one
 * word, and whoever changes something stores in such an order that between two stores the page says
 * the more careful thing.
 *
 * The page's file carries the lifeline, a shared flock(2) of every process of the node, through an
 * open file of its own. When the next supervisor gets the exclusive lock, all of them are gone,
 * whatever the service manager did or did not kill; only then may it look at what they wrote.
 */
#ifndef BULKHEAD_SUPERVISOR_SHM_NODEPAGE_H
#define BULKHEAD_SUPERVISOR_SHM_NODEPAGE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/colocate.h"
#include "bulkhead/command/numbers.h"
#include "bulkhead/ipc/limits.h"

#include "process/policy.h"

#define NODEPAGE_MAGIC 0x65646f6e70484275ull
#define NODEPAGE_BYTES 16384u

/* What the descriptors in the store are worth. */
enum nodepage_state {
	NODEPAGE_NEW,   /* some are not made yet, or they hold no complete dataset */
	NODEPAGE_WHOLE, /* all of them are in the store */
	NODEPAGE_TORN,  /* the store has refused some that are in use */
	NODEPAGE_SAVED, /* whole, and the server has stopped with all data durable in its files */
};

/* Settings that shape the segments. */
struct node_shape {
	uint32_t shards, proxies;
	uint64_t arena_bytes;
	uint64_t ring_bytes;
};

/* A request segment. `fate` is 0 while its proxy lives, then NODEPAGE_DEAD and void_from. */
struct node_requests {
	_Atomic uint64_t generation; /* 0: none */
	_Atomic uint64_t fate;
};
#define NODEPAGE_DEAD (1ull << 63)

struct nodepage {
	uint64_t magic;
	uint32_t abi;
	_Atomic uint32_t state; /* enum nodepage_state */
	uint64_t layout_hash;   /* arena_layout_hash() of the build that made the segments */
	struct node_shape shape;
	_Atomic uint64_t worker[BH_SHARDS_MAX]; /* nodepage_pack() */
	_Atomic uint64_t proxy[BH_PROXIES_MAX];
	struct node_requests requests[BH_PROXIES_MAX][BH_RING_GENERATIONS];
	_Atomic uint64_t log;              /* jobs/wal.h */
	struct command_numbers commands;   /* that the rings and counters may name */
	char colocate[COLOCATE_TEXT_SIZE]; /* the text of the arenas' placement rule */
	/* Online reshards number their sets of shards: the one in use, and the last one made. */
	uint32_t shard_set, last_shard_set;
	_Atomic uint64_t prepared; /* number << 32 | count of a set that is being committed; or 0 */
	char prepared_colocate[COLOCATE_TEXT_SIZE]; /* the value of its rule; "": the same */
	uint64_t loss_ms; /* gossip_losses.latest_ms when a gossip process last ended */
};
_Static_assert(sizeof(struct nodepage) <= NODEPAGE_BYTES, "fits its segment");
_Static_assert(offsetof(struct nodepage, worker) == 0x30, "docs/internals/SHM-LAYOUT.md");
_Static_assert(offsetof(struct nodepage, proxy) == 0x230, "docs/internals/SHM-LAYOUT.md");
_Static_assert(offsetof(struct nodepage, requests) == 0x2b0, "docs/internals/SHM-LAYOUT.md");
_Static_assert(offsetof(struct nodepage, log) == 0x6b0, "docs/internals/SHM-LAYOUT.md");

/* What is known about the process in a slot. */
struct node_process {
	uint32_t generation;
	struct policy_start start; /* what it was told, or will be */
	bool was_granted, was_ready;
};

/* As one word, and back. */
uint64_t nodepage_pack(struct node_process process);
struct node_process nodepage_unpack(uint64_t word);

/* Why these segments cannot be used by this build with these settings, into `reason`; false: they
 * can. `wanted` is what the configuration says. Pure. */
bool nodepage_refuses(const struct nodepage *page, const struct node_shape *wanted,
		      uint64_t layout_hash, char *reason, size_t size);

struct supervisor;
struct slot;

/* True if an earlier node's page came back. */
bool nodepage_is_kept(void);

/*
 * At the start, before anything else is made: takes the page that came back, or makes one. Waits
 * until no process of the earlier node is left. Brings sup->node.settings into line where they
 * leave the choice to us. Returns true if the earlier node's segments are to be taken over; if they
 * do not fit, they are dropped if the files hold the same data, and otherwise that is fatal.
 * `open_wal` runs before a new page is made.
 */
bool nodepage_open(struct supervisor *sup, void (*open_wal)(struct node *node));

/* All processes have exited and all data is durable: a next supervisor that cannot use the
 * segments may recover from the files instead. */
void nodepage_note_saved(struct supervisor *sup);

/* The memory lacks a shard, so the next supervisor must start from the files. */
void nodepage_abandon(struct supervisor *sup);

/* Something in use is not in the store: the next supervisor will not take over. */
void nodepage_tear(struct supervisor *sup, const char *name, int err);

/* A share in the lifeline for a process that is about to be made, or a negative errno. */
int nodepage_lifeline(const struct supervisor *sup);

/* Facts about a slot; call it before whatever the fact allows. was_granted: it has, or is about to
 * get, its segments. */
void nodepage_note(const struct slot *slot, bool was_granted, bool was_ready);

#endif
