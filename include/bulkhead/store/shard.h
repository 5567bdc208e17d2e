/* A worker's private handle of its shard: where the dataset and its page are mapped, the open
 * transaction and what the running request knows about time and policy. One per process; never in
 * shared memory.
 */
#ifndef BULKHEAD_STORE_SHARD_H
#define BULKHEAD_STORE_SHARD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/store/compressed.h"

struct arena;
struct arena_view;
struct channel_counts;
struct effect_sink;
struct tracking_tap;
struct wal;
struct watch_table;
struct write_recorder;
struct entry;
struct key;

enum evict_policy {
	EVICT_NONE, /* noeviction */
	EVICT_ALLKEYS_LRU,
	EVICT_ALLKEYS_LFU,
	EVICT_ALLKEYS_LRM,
	EVICT_ALLKEYS_RANDOM,
	EVICT_VOLATILE_LRU,
	EVICT_VOLATILE_LFU,
	EVICT_VOLATILE_LRM,
	EVICT_VOLATILE_RANDOM,
	EVICT_VOLATILE_TTL,
};

static inline bool evict_policy_is_lfu(enum evict_policy policy)
{
	return policy == EVICT_ALLKEYS_LFU || policy == EVICT_VOLATILE_LFU;
}

/* Least recently modified: LRU for which reads do not count. */
static inline bool evict_policy_is_lrm(enum evict_policy policy)
{
	return policy == EVICT_ALLKEYS_LRM || policy == EVICT_VOLATILE_LRM;
}

struct lock_check;
struct tx_log;
struct tx_range;
struct tx_refuge;
struct tx_saved;
struct undo_check;

/* The open transaction; see store/tx.h. All zero before the first one. */
struct tx {
	uint8_t *undo;       /* undo area in the shardpage */
	uint64_t undo_len;   /* private copy of shardpage.undo_len */
	uintptr_t fast_base; /* inside [fast_base, +fast_span) tx_touch() needs no call */
	uint64_t fast_span;  /* 0 until seq is odd */
	uint64_t id;       /* counts transactions of this process: "touched already in this one" */
	uint64_t begun_id; /* the open one's at its begin; a savepoint makes a new one */
	void **freed;      /* blocks to return to the allocator just before the commit */
	size_t freed_count, freed_cap;
	size_t freed_peak; /* of any transaction; for tests: it is what freeing costs at once */
	struct tx_range *fresh; /* dead at the begin; only with AddressSanitizer, BH_UNDO_CHECK */
	size_t fresh_count, fresh_cap;
	uint64_t fast_len;        /* undo bytes up to which tx_touch() needs no call */
	struct tx_saved *saved;   /* what is in the undo area; NULL while that is not much */
	struct tx_refuge *refuge; /* see tx_try(); NULL outside */
	uint64_t lost_bytes;      /* of this process' heap: what those who were left had taken */
	/* Not 0: tx_stamp() returns this, and writes are not recorded. Set while an effect
	 * is replayed, a peer's write is merged or metadata is written; any rollback clears it. */
	uint64_t fixed_stamp;
	uint64_t command_undo_len; /* undo_len at the latest savepoint */
	uint64_t scope_tx;         /* see tx_has_scope() */
	uint64_t discarded_stamp;  /* see tx_note_discard() */
	bool is_open;
	bool is_prepared;              /* the freed blocks have been returned */
	bool made_odd;                 /* this transaction made seq odd and has to make it even */
	struct undo_check *check;      /* NULL except with BH_UNDO_CHECK */
	struct lock_check *lock_check; /* likewise */
	unsigned locked_count;
	uint8_t locked[BH_PARTITIONS]; /* the partitions that this transaction has to unlock */
};

/* For how long the arena has needed no chunk, and what it needed lately;
 * store/arena/arena_maintain.c. */
struct arena_rest {
	unsigned ms;
	bool needs_little; /* the least reserve has been enough since it was at rest */
	unsigned period_ms;
	uint64_t large_chunks[2]; /* taken for large blocks in this period and in the last */
	uint64_t spare_bytes_max; /* that may stay resident for more of them; set by the worker */
};

struct pack;

/* A pack whose header the open transaction has saved. */
struct saved_pack {
	const struct pack *pack;
	bool is_whole;  /* and everything else in it, or its block is new */
	bool has_moved; /* elements of it were moved */
};

/* What the open transaction saved of packs; store/container/pack.c. */
struct pack_saved {
	uint64_t tx; /* its id; the rest means nothing in another one */
	/* The two changed last. A member changes a list and the list of its ids in turns. */
	struct saved_pack last, other;
	bool has_shed; /* elements of some pack became dead room; holds beyond savepoints */
};

struct list_node;

/* Where the open transaction last sought in a long list; types/list/store/list.c. */
struct list_finger {
	uint64_t tx;             /* its id; the rest means nothing in another one */
	const void *list;        /* NULL: unused */
	struct list_node *node;  /* the one before the element's, which a change there leaves */
	uint64_t begin, ordinal; /* the index of its first element, and its own number */
	uint64_t index;          /* of the element */
};

struct dict;
struct intset;

/* A table that was made in the open transaction; store/container/dict.c. */
struct new_dict {
	uint64_t tx; /* its id; the rest means nothing in another one */
	const struct dict *dict;
};

/* What the open transaction saved of intsets; types/set/store/intset.c. */
struct intset_saved {
	uint64_t tx; /* likewise */
	const struct intset *set;
	bool is_whole; /* not only what the first change overwrote */
};

/* A key that was found worth evicting. The pointer is only compared until the key was found
 * again. */
struct evict_candidate {
	const struct entry *entry;
	uint64_t hash;
	uint64_t score; /* the higher, the sooner it goes */
	uint16_t db;
	uint8_t partition;
};
enum { SHARD_EVICT_POOL = 16 };

/* When values change their encoding, and how new ones are made: the settings of these names. */
struct encoding_limits {
	uint32_t hash_listpack_entries, hash_listpack_value;
	uint32_t set_intset_entries, set_listpack_entries, set_listpack_value;
	uint32_t zset_listpack_entries, zset_listpack_value;
	int32_t list_listpack_size;
	uint32_t stream_node_bytes, stream_node_entries;
	uint32_t hll_sparse_bytes;
	uint32_t stream_idmp_duration_s, stream_idmp_max_size; /* defaults for XADD IDMP */
	double bf_error_rate;
	uint32_t bf_initial_size, bf_expansion_factor;
	uint32_t cf_initial_size, cf_bucket_size, cf_max_iterations, cf_expansion_factor;
	uint32_t cf_max_expansions;
};
#define ENCODING_LIMITS_DEFAULT \
	(struct encoding_limits) \
	{ \
		128, 64, 512, 128, 64, 128, 64, -2, 4096, 100, 3000, 100, 100, 0.01, 100, 2, 1024, \
			2, 20, 1, 32 \
	}

/* What the open transaction has for subscribers; store/post.h. */
struct post {
	struct buf letters;
	struct buf subkeys;                /* of events still to be posted: notify_subkey() */
	void (*deliver)(struct shard *sh); /* NULL: nobody is there */
	/* A key has been removed to be written anew: that is no new key. */
	bool is_replacing;
};

/* What the open transaction will have in the log; log/buffer.h. */
struct journal {
	struct wal *wal;
	struct buf frame;                 /* its effects; empty: none yet */
	void (*append)(struct shard *sh); /* puts it into the log buffer; NULL: there is no log */
	/* After the commit of a frame, before direct readers see the changes; may be NULL. */
	void (*on_commit)(struct shard *sh);
	/* Of an operation over several shards that may write: its key, and all that take part. */
	uint64_t key, shards;
	bool is_run;          /* for WAL_FRAME_IS_RUN */
	const void *moved_to; /* where append() has put the bytes that `frame` has lost, or NULL */
	size_t staged; /* effects before this offset are only in the log buffer */
};
/* A longer frame is moved into the log buffer rather than copied, so it is in memory only once. */
enum { JOURNAL_COPY_BYTES_MAX = 8 << 20 };

/* What a string is used as, which decides how concurrent writes merge. Part of files. */
enum string_use { STRING_PLAIN, STRING_BITMAP, STRING_HLL, STRING_USE__COUNT };

struct string_intent {
	enum string_use use;
	uint64_t first_bit; /* of a bitmap */
	uint64_t bits;
};

/* What the open transaction will send to peers; store/replicated.h. */
struct recording {
	const struct write_recorder *recorder; /* NULL on a standalone node */
	struct buf ops;
	uint64_t delta_bytes_max; /* DEBUG DELTA-BYTES; 0: no limit */
	struct string_intent intent;
	/* Of the peers' clients, by kind: this shard's channels, and all patterns. May be NULL. */
	const struct channel_counts *subscribers;
	/* A peer may still have extended a TTL that ends after this time. 0: there are no peers. */
	uint64_t reclaim_ms;
	/* For shard_steady_ms(): the monotonic clock, or NULL; and a time that needs no check. */
	uint64_t (*mono_ms)(void);
	uint64_t plausible_ms;
	bool is_strong;          /* consistency = strong: no write is concurrent with another */
	int64_t ignored_step_ms; /* the wall clock less now_ms: see shard_set_clock() */
};

/* What requests take besides the arena's blocks; store/memory.h. */
struct memory_account {
	uint64_t heap_bytes;    /* mem_used() when node_ceiling was set */
	uint64_t held_bytes;    /* what the arena held then, without its slack */
	uint64_t shared_bytes;  /* of the node's room above node_ceiling, which needs a claim */
	uint64_t node_bytes;    /* node-memory */
	uint64_t granted_bytes; /* memory_taken_bytes() that a full cache allows the next request */
	uint64_t claimed_bytes; /* by the running request */
	uint64_t grown_tx;      /* tx.begun_id of the next two */
	uint64_t grown_bytes;   /* that it has passed to memory_enforce() */
	uint64_t checked_bytes; /* grown_bytes at the last check */
	/* Tells other processes of claimed_bytes. Returns what they have taken or claimed since
	 * node_ceiling was set. NULL: there are none. */
	uint64_t (*claim)(struct shard *sh);
	/* Returns true if the open transaction may be aborted for lack of memory. NULL: never. */
	bool (*may_abort)(struct shard *sh);
};

/* Under `writers = primary`; else all 0. */
struct write_fence {
	bool has_primary;
	bool is_in_use;    /* some partition is fenced */
	bool mutes_events; /* of fenced partitions: all, not only expiry and eviction */
	uint64_t partitions[BH_PARTITIONS / 64]; /* that only peers' writes may change */
};

/* A key whose compressed values are to become plain. */
struct hot_key {
	uint64_t hash;
	uint16_t db;
	uint8_t partition;
};
enum { COMPRESSION_HOT_MAX = 64 };

/* See store/compress.h. */
struct compression {
	uint32_t min_bytes, idle_s; /* the settings */
	bool is_on, is_cache;
	bool is_loading_short; /* recovery is near a limit, and compresses even if not `is_on` */
	/* The value of the next write, as a checkpoint has it. Usually none. */
	struct compressed given;
	unsigned hot_count;
	struct hot_key hot[COMPRESSION_HOT_MAX];
};

/* Whose request the open transaction runs; all 0: nobody's. */
struct origin {
	uint64_t client; /* id */
	uint64_t order;  /* key of the operation over several shards that it belongs to */
};

struct shard {
	unsigned index;
	struct arena *arena;
	struct shardpage *page;
	struct tx tx;
	struct pack_saved pack_saved;
	struct list_finger list_fingers[2]; /* the latest first */
	struct new_dict new_dict;
	struct intset_saved intset_saved;
	struct effect_sink *sink;      /* NULL: effects are not wanted and cost nothing */
	struct watch_table *watches;   /* NULL: nobody watches a key */
	struct tracking_tap *tracking; /* NULL: nobody is to hear of changes; store/tracking.h */
	/* Sees a hash or JSON value of database 0 before each change. Only at the first call for a
	 * key in a transaction is the value sure to be intact. Usually NULL. */
	void (*before_change)(const struct key *k, const struct entry *e);
	struct tx_log *logs; /* store/compact.h */
	struct origin origin;
	struct post post;
	struct journal journal;
	struct recording recording;
	struct write_fence fence;
	unsigned notify;      /* events that are wanted: enum settings_notify; see store/notify.h */
	uint64_t links_alive; /* links whose proxies live, a bit each; see store/channels.h */
	uint64_t links_unregistered; /* those that may have subscriptions which the arena lacks */
	uint64_t now_ms;          /* wall clock of the running request; one value for all it does */
	uint64_t arena_tx_header; /* tx id that touched the arena header's hot words */
	uint16_t actor;           /* 12-bit origin of stamps */
	bool takes_stored_data;   /* from files, an import or a Redis master */
	/* policy, from the settings */
	unsigned databases; /* 0: the default; see shard_databases() */
	enum evict_policy policy;
	unsigned maxmemory_samples, lfu_log_factor, lfu_decay_minutes;
	struct encoding_limits limits;
	uint64_t list_large_bytes; /* DEBUG QUICKLIST-PACKED-THRESHOLD; 0: as limits say */
	/* limits in bytes, 0: none; see store/memory.h */
	uint64_t maxmemory;        /* of the data: what the other shards leave */
	uint64_t node_maxmemory;   /* of the data of all shards: the setting */
	uint64_t others_unwritten; /* the other shards' arena_unwritten_bytes() */
	uint64_t node_limit;       /* of the data, by what is left of node-memory */
	uint64_t node_ceiling;     /* of memory_taken_bytes() */
	uint64_t reply_bytes;      /* in blocks that hold unread replies: no data */
	uint64_t string_bytes_max; /* proto-max-bulk-len; 0: 512 MiB */
	uint64_t undo_bytes_max;   /* DEBUG UNDO-BYTES; 0: the whole undo area */
	uint64_t node_part_bytes;  /* node-memory divided by the shards, for pool_limit() */
	struct memory_account account;
	/* tracking-table-max-keys: what this shard may track, if there is a limit */
	uint64_t tracked_keys_max;
	bool limits_tracked_keys;
	bool expire_is_off;   /* DEBUG SET-ACTIVE-EXPIRE 0 */
	bool scripts_run_all; /* DEBUG SET-DISABLE-DENY-SCRIPTS 1 */
	/* CLIENT PAUSE: what has expired stays where it is, unseen. Only for commands that do not
	 * write: a write needs the place of the key. */
	bool keeps_expired;
	/* Strong mode, on the primary: a command removes every key and field that it
	 * treats as expired. Otherwise a successor with a slower clock would show it again. */
	bool removes_expired;
	bool is_importing; /* the setting import-mode: nothing expires */
	bool wants_trim;   /* MEMORY PURGE: give free memory back when the request is done */
	bool wants_defrag; /* MEMORY PURGE: run a defragmentation pass */
	struct arena_rest rest;
	struct compression compression;
	uint64_t scripts_flushed; /* SCRIPT FLUSHes of this process */
	uint64_t library_edits;   /* of this process, also those that were rolled back */
	/* All shards by index, for direct reads. NULL with one shard; the own entry is empty. */
	const struct arena_view *views;
	uint64_t rng_state[4];
	/* where background work goes on; a successor starts over */
	uint64_t expire_cursor[BH_DBS], subexpire_cursor[BH_DBS];
	unsigned expire_db, subexpire_db;
	struct evict_candidate evict_pool[SHARD_EVICT_POOL]; /* best one last */
	unsigned evict_pool_len;
	enum evict_policy evict_pool_policy; /* what the scores mean */
};

/* What was to expire at this time or before has expired: now, or never while an import runs, which
 * may still have to hear that a key lives longer. */
static inline uint64_t shard_expiry_ms(const struct shard *sh)
{
	return sh->is_importing ? 0 : sh->now_ms;
}

/* A member's clock that steps forward by more than this must be confirmed by a peer. */
enum { CLOCK_STEP_MAX_MS = 2000 };

/* In strong mode, peers would commit what a step of the clock does to a lock before they notice
 * the step. So there now_ms follows a step of more than this only when a peer confirms it. */
enum { STRONG_STEP_MAX_MS = 500 };

static inline void shard_set_clock(struct shard *sh, uint64_t wall_ms)
{
	sh->now_ms = wall_ms;
	if (!sh->recording.is_strong || sh->recording.mono_ms == NULL)
		return;
	const uint64_t steady_ms = sh->recording.mono_ms() + sh->page->replica.clock_offset_ms;
	if (wall_ms > steady_ms + STRONG_STEP_MAX_MS || wall_ms + STRONG_STEP_MAX_MS < steady_ms)
		sh->now_ms = steady_ms;
	sh->recording.ignored_step_ms = (int64_t)(wall_ms - sh->now_ms);
}

/* Returns now_ms, but without a step that no peer has confirmed (ADR 94). */
static inline uint64_t shard_steady_ms(const struct shard *sh)
{
	if (sh->recording.mono_ms == NULL || sh->now_ms <= sh->recording.plausible_ms)
		return sh->now_ms;
	uint64_t steady_ms = sh->recording.mono_ms() + sh->page->replica.clock_offset_ms;
	return sh->now_ms <= steady_ms + CLOCK_STEP_MAX_MS ? sh->now_ms : steady_ms;
}

/* Returns the time up to which expired keys and fields are removed even if no write needs their
 * place. */
static inline uint64_t shard_reclaim_ms(const struct shard *sh)
{
	uint64_t expired = shard_expiry_ms(sh);
	uint64_t limit = sh->fence.has_primary ? shard_steady_ms(sh) : sh->recording.reclaim_ms;
	return limit != 0 && limit < expired ? limit : expired;
}

/* How many databases a command may name. */
static inline int shard_databases(const struct shard *sh)
{
	return sh->databases != 0 ? (int)sh->databases : BH_MEMBER_DBS;
}

static inline bool shard_is_fenced(const struct shard *sh, unsigned partition)
{
	return sh->fence.partitions[partition / 64] >> partition % 64 & 1;
}

#endif
