/* What the whole node has in common, written by the supervisor, read by everyone: when it started,
 * how much memory is used, and which tickets may be taken.
 *
 * The supervisor measures the node's memory several times a second. ipc/ledger.h adds what
 * processes have reserved since.
 */
#ifndef BULKHEAD_IPC_CLOCKPAGE_H
#define BULKHEAD_IPC_CLOCKPAGE_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/pools.h"
#include "bulkhead/ipc/limits.h"

#define CLOCKPAGE_MAGIC 0x6b636f6c63484275ull
#define CLOCKPAGE_BYTES 4096u

/* A request that a cache accepts however little room there is (ADR 38). */
enum { NODE_SMALL_WRITE_BYTES = 1 << 20 };

#define ERR_NOT_A_MEMBER "READONLY this node is leaving its cluster or was removed from it"
#define ERR_RULE_CHANGING \
	"READONLY this node takes writes once all members have its new colocate rule"
#define ERR_SAVE_FAILED \
	"MISCONF the last save of the RDB file failed, so stop-writes-on-bgsave-error refuses " \
	"writes until one succeeds. The server log has the cause"
#define ERR_LEFT_MEANWHILE \
	"ERR this node began to leave its cluster during the write, which may not have " \
	"reached the other members"

/* A cross-shard write that ends within this time after `leaving_since_ms` is still handed over:
 * mesh/membership/leave.c waits longer. A later one is not acknowledged. */
enum { LEAVING_GRACE_MS = 400 };

/* Bytes of RAM by the kernel's books, each page counted once. */
struct node_memory {
	_Atomic uint64_t sample; /* counts measurements; stored last */
	_Atomic uint64_t limit;  /* node-memory, or a lower limit of the cgroup; 0: none */
	_Atomic uint64_t used;   /* sum of the following */
	_Atomic uint64_t arenas; /* blocks of the memfds, the pages that lie free included */
	_Atomic uint64_t shardpages, replies, requests, pages; /* requests: rings and slabs */
	_Atomic uint64_t page_tables, private;                 /* of all processes of the node */
	/* `used` is over the second line and has stopped falling: waiting is in vain (ADR 38) */
	_Atomic uint64_t is_stuck;
	/* The part of `used` that requests and clients have taken lately. No key is evicted for it
	 * (ADR 62). */
	_Atomic uint64_t transient;
	uint64_t unused[2];
	/* `sample` + 1 while a measurement is under way, else `sample`. */
	_Atomic uint64_t begun;
	/* `used` without the loans from the reserve between the two lines (ADR 147). 0 under a
	 * supervisor that does not publish it. */
	_Atomic uint64_t without_loans;
};

/* Exports of the data as RDB files: one at a time. `saves` is an rdb_number (info/checkpoints.h);
 * times are wall clock. */
struct node_exports {
	_Atomic uint64_t begun_ms; /* of the one under way; 0: there is none */
	_Atomic uint64_t done, failed;
	/* Of the file that the setting rdb-on-save asks for: how many saves the last attempt
	 * covers, how it ended, and when the last good one did. */
	_Atomic uint64_t tried_saves, saved_ms;
	_Atomic uint32_t has_failed;
	_Atomic uint32_t saves; /* how often that file has been written */
};

/* The copy of logs and checkpoints in an archive, by what the archiver has reported last. Times are
 * wall clock, counts since the server's start. */
struct node_archive {
	_Atomic uint64_t reached_ms; /* what was final then is there; 0: nothing yet */
	_Atomic uint64_t waiting;    /* bytes of logs that are still to be copied */
	_Atomic uint64_t copied, failures;
	_Atomic uint64_t given_up;   /* files of logs that were removed without being copied */
	_Atomic uint32_t has_failed; /* the last attempt */
	_Atomic uint32_t pad;
};

/* The escrow that is on the disk (log/escrow.h). */
struct node_escrow {
	_Atomic uint64_t made, failures; /* counts */
	_Atomic uint64_t bytes;          /* of its parts */
	_Atomic uint64_t kept[BH_SHARDS_MAX];
	_Atomic uint64_t is_missing; /* a newer one is needed, and the last attempt has failed */
	/* No escrow holds a part with a larger WAL key. Raised before the agent starts. */
	_Atomic uint64_t key_bound;
	_Atomic uint64_t key;        /* recovery completes all operations up to this WAL key */
	_Atomic uint64_t is_pending; /* an agent waits for the shards' syncs */
};

struct node_import {
	_Atomic uint32_t holders;      /* imports that need expiry suspended */
	_Atomic uint32_t is_loading;   /* Redis files are being loaded at startup (ADR 30) */
	_Atomic uint32_t holds_writes; /* of other clients, for a flush (ipc/import.h) */
	_Atomic uint32_t fillers;      /* imports that only need the room of a whole dataset */
	/* The databases in which only imports may write (ipc/import.h): by the control connections,
	 * and by the cluster's leases. */
	_Atomic uint64_t reserved_dbs, leased_dbs;
};

/* Saving without a WAL (ADR 37). A request is numbered by shard 0's checkpoint_words.wanted. Times
 * are wall clock. */
struct node_snapshots {
	_Atomic uint64_t number;   /* of the last attempt */
	_Atomic uint64_t answered; /* requests up to this one have ended; stored last */
	_Atomic uint64_t saved;    /* requests up to this one are covered by the RDB file */
	_Atomic uint64_t begun_ms; /* of the save in progress; 0: none */
	_Atomic uint64_t saves, saved_ms, took_ms;
	_Atomic uint64_t changes; /* sum of shardpage.changes in the RDB file */
	_Atomic uint64_t has_failed;
};

/* The link to the master, if replicaof is set (ADR 47). Times are monotonic; 0: never. */
struct node_follower {
	_Atomic uint32_t state;      /* enum follower_state */
	_Atomic uint32_t is_partial; /* a full sync has begun to replace the data */
	_Atomic uint64_t offset, lag_bytes, skipped;
	_Atomic uint64_t heard_ms, down_since_ms;
};

struct node_start {
	_Atomic uint64_t ready_mono_ms; /* when the shards had been loaded; 0: not yet */
	/* An upgrade that keeps the memory is no start, so it passes on how far the node has caught
	 * up with its peers (enum mesh_catch_up): what this supervisor got, and what it leaves. */
	_Atomic uint64_t catch_up, next_catch_up;
	_Atomic uint64_t
		primary_until_ms; /* monotonic: the latest end of a primary's planned pause */
};

struct node_shutdown {
	_Atomic uint64_t is_final;   /* the node stops, and gives up being primary */
	_Atomic uint64_t is_waiting; /* for lagging peers or a save; proxies hold writes */
	_Atomic uint64_t until_ms;   /* monotonic: the end of the wait; 0: there is no shutdown */
	_Atomic uint64_t aborts;     /* shutdowns that SHUTDOWN ABORT or a failed save has ended */
};

struct clockpage {
	uint64_t magic;
	uint64_t started_mono_ms; /* CLOCK_BOOTTIME at the start of this supervisor */
	uint64_t node_started_ms; /* wall clock at the same moment */
	uint8_t run_id[40];       /* lower-case hex, not terminated: INFO's run_id */
	uint8_t hash_seed[16];    /* key of hash_bytes() in every role; survives warm starts */
	_Alignas(64) struct node_memory memory;
	_Alignas(64) _Atomic uint64_t ticket_limit; /* ipc/proxypage.h; only grows */
	_Alignas(64) struct node_exports exports;
	_Alignas(64) struct node_archive archive;
	_Alignas(64) struct node_escrow escrow;
	_Alignas(64) struct node_import import;
	_Alignas(64) struct node_snapshots snapshots;
	_Alignas(64) struct node_follower follower;
	_Alignas(64) struct node_start start;
	_Alignas(64) struct node_shutdown shutdown;
	/* The cluster has primaries, by the member file. It counts until there are routes. */
	_Alignas(64) _Atomic uint32_t expects_primary;
	_Atomic uint32_t is_resharding; /* clients are paused for the switch (ADR 126) */
	_Atomic uint32_t cannot_search; /* an index is being built, or has failed */
	/* Since when, by the monotonic clock, clients' writes are refused because no peer would get
	 * them (ADR 53); 0: they are not. */
	_Alignas(64) _Atomic uint64_t leaving_since_ms;
	/* From the member table: rule_change.refuses_writes, and whether `dropped` has any. */
	_Atomic uint32_t is_changing_rule, lacks_partitions;
	/* Likewise, a bit for each shard with a `lost` partition. It serves no client (ADR 124). */
	_Atomic uint64_t repairing_shards;
	/* When this node last changed a replicated user, by the monotonic clock, or 0. */
	_Atomic uint64_t users_changed_us;
	/* Counts the reshards for another placement rule. It changes only while no worker runs. */
	_Atomic uint32_t rule_changes;
	/* A WAL has made no progress for so long that writes may fail. */
	_Atomic uint32_t is_wal_stalled;
	/* Identifies the keys that a compression dictionary may be trained from (ipc/trainer.h). */
	_Atomic uint64_t dictionary_audience;
	/* The data that each shard may keep, by the last measurement (ADR 162). 0: not known. */
	_Alignas(64) _Atomic uint64_t allowance_bytes[BH_SHARDS_MAX];
};
_Static_assert(sizeof(struct clockpage) <= CLOCKPAGE_BYTES, "fits its segment");

static inline bool clockpage_is_repairing(const struct clockpage *page, unsigned shard)
{
	return atomic_load_explicit(&page->repairing_shards, memory_order_relaxed) >> shard & 1;
}

/* Returns the error for a client's write that the cluster would lose, or NULL. */
static inline const char *clockpage_write_refusal(const struct clockpage *page)
{
	if (page->leaving_since_ms != 0)
		return ERR_NOT_A_MEMBER;
	return page->is_changing_rule ? ERR_RULE_CHANGING : NULL;
}

struct settings;
/* Returns true while stop-writes-on-bgsave-error refuses clients' writes. Any process. */
bool clockpage_save_refuses_writes(const struct clockpage *page, const struct settings *s);

/* Time since the supervisor started. A step of the system clock does not change it. */
uint64_t clockpage_uptime_ms(const struct clockpage *page);

/* Time since the wall-clock time `event_ms`, at most the uptime. If the clock has been set back to
 * before the event, the result is the uptime, so a periodic job runs early rather than late. */
uint64_t clockpage_age_ms(const struct clockpage *page, uint64_t event_ms);

/* Bytes left below `percent` of node-memory at the last measurement; negative: over it. INT64_MAX
 * without a limit. Loans do not count up to NODE_TIGHT_PERCENT. Any process. */
int64_t node_memory_room(const struct node_memory *m, unsigned percent);

#endif
