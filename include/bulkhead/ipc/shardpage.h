/* shardpage[s]: what a shard's worker keeps outside the dataset, and what must outlive the process.
 *
 * One writer: the shard's worker (after waitid of the predecessor, its successor). Readers:
 * proxies, other workers, the supervisor once the writer is dead. Between two workers the escrow's
 * agent may write the log's end (src/libexec/escrow/stand_in.c).
 *
 *   0        header, seq, done, state, pressure
 *   ...      sleep word, link positions, statistics
 *   2 MiB    undo area (SHARDPAGE_UNDO_BYTES, sparse)
 *   …        outbox (SHARDPAGE_OUTBOX_BYTES, sparse): what other workers are to read; ipc/fence.h
 *   …        log buffer: frames on their way to the log's files; log/wal.h
 *   …        replication backlog (sparse); crdt/backlog.h
 *   …        staging area (sparse); crdt/round.h
 *   …        commands for Redis replicas (sparse); ipc/feed.h
 *   …        changes to indexed keys (sparse); ipc/changes.h
 *
 * Words marked [tx] change only inside a transaction, through tx_touch(), so a rollback restores
 * them together with the arena. All others are plain counters or publication words.
 */
#ifndef BULKHEAD_IPC_SHARDPAGE_H
#define BULKHEAD_IPC_SHARDPAGE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/atomic.h"
#include "bulkhead/ipc/changes.h"
#include "bulkhead/ipc/cut.h"
#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/ipc/feed.h"
#include "bulkhead/ipc/fence.h"
#include "bulkhead/ipc/limits.h"
#include "bulkhead/ipc/message.h"
#include "bulkhead/ipc/proxypage.h"
#include "types/types.h"

#define SHARDPAGE_MAGIC 0x6472616873484275ull
#define SHARDPAGE_UNDO_OFFSET 0x200000ull
#define SHARDPAGE_UNDO_BYTES 0x60000000ull /* 1.5 GiB of address space, sparse */
#define SHARDPAGE_OUTBOX_OFFSET (SHARDPAGE_UNDO_OFFSET + SHARDPAGE_UNDO_BYTES)
#define SHARDPAGE_OUTBOX_BYTES 0x60000000ull /* 1.5 GiB */
/* The log buffer: a ring, and behind it a place for one frame that would not fit there. */
#define SHARDPAGE_LOG_OFFSET (SHARDPAGE_OUTBOX_OFFSET + SHARDPAGE_OUTBOX_BYTES)
#define SHARDPAGE_LONG_FRAME_OFFSET (SHARDPAGE_LOG_OFFSET + 0x1000000ull)
#define SHARDPAGE_LONG_FRAME_BYTES 0x3e000000ull /* 992 MiB, sparse */
#define SHARDPAGE_BACKLOG_OFFSET (SHARDPAGE_LONG_FRAME_OFFSET + SHARDPAGE_LONG_FRAME_BYTES)
#define SHARDPAGE_BACKLOG_BYTES 0x40000000ull /* 1 GiB */
#define SHARDPAGE_STAGING_OFFSET (SHARDPAGE_BACKLOG_OFFSET + SHARDPAGE_BACKLOG_BYTES)
#define SHARDPAGE_STAGING_BYTES 0x8000000ull /* 128 MiB */
#define SHARDPAGE_FEED_OFFSET (SHARDPAGE_STAGING_OFFSET + SHARDPAGE_STAGING_BYTES)
#define SHARDPAGE_CHANGES_OFFSET (SHARDPAGE_FEED_OFFSET + FEED_RING_BYTES + FEED_STALE_BYTES)
#define SHARDPAGE_BYTES (SHARDPAGE_CHANGES_OFFSET + CHANGES_AREA_BYTES)
#ifdef BH_TINY_SLABS
#define SHARDPAGE_LOG_BYTES 0x10000ull
#else
#define SHARDPAGE_LOG_BYTES 0x1000000ull
#endif
_Static_assert(SHARDPAGE_BYTES <= BH_SHARDPAGE_STRIDE, "fits its place in the address map");

enum shard_state {
	SHARD_DOWN = 0,
	SHARD_LOADING = 1,
	SHARD_UP = 2,
	SHARD_HELD = 3, /* only said by the supervisor: it will not come back by itself */
};

/* Bits of shardpage.pressure: reasons to refuse a class of commands before publication. */
enum shard_pressure {
	PRESSURE_OOM =
		1u << 0, /* over maxmemory, nothing can be evicted: refuse DENYOOM commands */
	PRESSURE_FULL = 1u << 1, /* the arena's address space is nearly used up: likewise */
	PRESSURE_NODE = 1u << 2, /* node-memory is nearly used up: likewise */
};

/* Position of one link; index [proxy slot][generation % BH_RING_GENERATIONS]. All [tx]. */
struct link_position {
	uint64_t applied;    /* request ring: everything before it has been executed */
	uint64_t reply_tail; /* reply ring: everything before it belongs to committed requests */
	uint64_t generation; /* of the proxy; positions of another generation are void */
	uint64_t blob_bytes; /* arena bytes held by replies that this link has not consumed */
	void *blob_first;    /* their list in the arena, oldest first; see worker/request/blob.c */
	void *blob_last;
};

/* Messages of channels that found no room in a link's reply ring; index as above. All [tx]. */
struct link_backlog {
	void *first; /* their list in the arena, oldest first; see worker/request/messages.c */
	void *last;
	uint64_t bytes;
	uint64_t is_lost; /* some were dropped, and the proxy has not been told yet */
};

/* Counters of one shard. Never reset by a restart of the worker. */
struct shard_stats {
	uint64_t commands_processed, keyspace_hits, keyspace_misses;
	uint64_t expired_keys, expired_fields, evicted_keys;
	uint64_t expire_cycle_cpu_us, expired_time_cap_reached;
	uint64_t lazyfreed_objects, lazyfree_pending, transactions, rollbacks, error_replies;
	uint64_t defrag_hits, defrag_misses, defrag_key_hits, defrag_key_misses, defrag_total_ms;
	uint64_t defrag_percent, defrag_current_ms; /* of the running pass; 0: none */
	uint64_t undo_bytes_peak, cold_starts, warm_starts, worker_lost_replies;
	/* used_memory: blocks of the arena, and this process's heap. Of the blocks,
	 * used_memory_dataset counts against maxmemory_share, and reply_bytes hold unread replies.
	 * active_bytes: used_memory with the unused parts of chunks. */
	uint64_t used_memory, used_memory_peak, used_memory_dataset, reply_bytes, active_bytes,
		resident_bytes, maxmemory_share;
	uint64_t cpu_user_us, cpu_sys_us, loop_turns, bells, doorbell_lost, batch_max;
	uint64_t round_trips; /* as coordinator: requests to participants */
	uint64_t cow_reserved[7];
	/* Clients that wait for data, the keys that they wait for, and those of whose groups. */
	uint64_t waiters, awaited_keys, awaited_group_keys;
	/* Lua's memory: of EVAL and of functions; and what the arena holds of both. */
	uint64_t eval_lua_bytes, function_lua_bytes, script_bytes, library_bytes;
	uint64_t scripts, libraries, functions;
	uint64_t log_waits;     /* times that a transaction waited for room in the log buffer */
	uint64_t log_waited_ms; /* monotonic: when the worker last waited for its WAL */
	int64_t last_start_pause_us; /* death of the predecessor to first request served */
	/* Estimated by the expiry cycle: share of the keys with a TTL that await removal. */
	uint64_t expired_stale_ppm;
	uint64_t used_memory_startup, watched_keys, evicted_scripts;
	/* Time over maxmemory, sampled by the timer: in total, and in the current period. */
	uint64_t over_maxmemory_total_ms, over_maxmemory_ms;
	/* Bytes that may be compressible: those that are plain, at most; and those written since
	 * the last training. A successor goes on from both. */
	uint64_t compress_pending_bytes, compress_written_bytes;
	uint64_t compressed_values, compressed_plain_bytes, compressed_stored_bytes, dictionaries;
	uint64_t compress_us, expand_us, expansions, trainings;
	struct command_counter commands[BH_COMMANDS_MAX];
	uint64_t latency[BH_COMMANDS_MAX][LATENCY_BUCKETS]; /* see ipc/histogram.h */
};

enum { SCRIPT_NAME_MAX = 128, SCRIPT_LINE_MAX = 1024, SCRIPT_LONG_MS = 50 };

/* The script that the worker runs, once that takes long: then clients of its shards are answered
 * BUSY, and may have it killed. */
struct script_words {
	/* Counts the slow scripts of this shard, over all generations of the worker: what a kill
	 * names. */
	_Atomic uint64_t number;
	_Atomic uint64_t shards;   /* that wait for it, this one included; 0: none is slow */
	_Atomic uint64_t begin_ms; /* monotonic */
	/* Like `shards`, but set after SCRIPT_LONG_MS: proxies hold back cross-shard requests. */
	_Atomic uint64_t long_shards;
	uint32_t is_function;
	uint32_t name_len, argc, line_len;
	char name[SCRIPT_NAME_MAX];
	uint8_t line[SCRIPT_LINE_MAX]; /* its command: length (4 bytes) and bytes, cut */
};

/* The frame of an operation over several shards, which is not final before the others have theirs
 * on the disk, too; log/parts.h. */
struct log_part {
	uint64_t begin, end; /* its frames; `end` is UINT64_MAX within a batch */
	uint64_t key, shards;
	uint64_t last_key; /* as key, unless this stands for several operations */
};
#ifdef BH_TINY_SLABS
enum { LOG_PARTS_MAX = 64 };
#else
enum { LOG_PARTS_MAX = 4096 };
#endif

/* A place in the order of all shards' writes; log/cut.h. */
struct log_point {
	uint64_t key, count;
};

/* What a shard tells the others in a start from files, to find the cut (log/parts.h). */
struct log_verdict {
	_Atomic uint64_t step; /* stored after the fields that it names */
	uint64_t end, whole;   /* 1: as in struct wal_reach */
	struct log_point complete;
	struct log_point best; /* 2: the largest point that its own log vouches for */
	struct log_point cut;  /* 3: the largest of all shards */
};

enum { LOG_GIVEN_UP_MAX = 8 };

/* What a new log's files hold. Until they count, a start of the server does not read them. */
enum log_base {
	LOG_BASE_NONE,   /* changes only, not what was there before */
	LOG_BASE_SAVED,  /* a checkpoint, too: all data of this shard */
	LOG_BASE_COUNTS, /* and so do those of all other shards */
};

/* The shard's log (log/buffer.h). Positions are byte counts that only grow. */
struct log_words {
	_Atomic uint64_t end;                  /* [tx] behind the last frame */
	_Atomic uint64_t long_begin, long_end; /* [tx] of the last frame outside the ring */
	uint64_t part_tail;                    /* [tx] parts so far */
	uint64_t last_key;                     /* [tx] of the last one that has ended */
	uint64_t part_key, part_shards;        /* [tx] of the last one that has begun */
	uint64_t part_head;                    /* those before it are final */
	uint64_t is_complete; /* everything that the arena holds can be had from the log */
	uint64_t changes;     /* effects told so far, also those that were undone */
	uint64_t dirty;       /* those of them that clients can see, for INFO */
	/* [tx] Turns a sequence number into a key in the log. It is set at the node's start, and
	 * a logged round raises it on all shards, which gives the round a key of its own. */
	uint64_t key_base;
	_Atomic uint64_t stable; /* everything before it is final */
	/* Places + 1: what is being applied at a start, and what ended workers before, and how
	 * many. 0: nothing. */
	uint64_t applying, deadly, deaths;
	uint64_t given_up[LOG_GIVEN_UP_MAX]; /* keys of parts in the escrow that did; 0: free */
	/* Which log all this is about (struct control_go), stored last; 0: there is none. */
	_Atomic uint32_t number;
	_Atomic uint32_t base; /* enum log_base */
	uint64_t begun_key;    /* shardpage.done when it began */
	/* The other shards sync at once while `stable` is below this. */
	_Atomic uint64_t urgent;
	/* For the other shards' sections (log/section.h): the largest count in the points of this
	 * log; the position up to which replies may have left, and part_key by then. */
	_Alignas(64) _Atomic uint64_t point_count;
	_Atomic uint64_t released, released_key;
	/* These change only with a cross-shard operation. The largest key in the points; by shard,
	 * the last operation with it that has begun before `committed`; and the last of all those,
	 * which is stored after them. */
	_Alignas(64) _Atomic uint64_t point_key;
	_Atomic uint64_t announced_key, wanted[BH_SHARDS_MAX];
	/* For the other shards: keys that are synced here up to, of the first that is not final,
	 * and of the first that is not synced by all that take part; `turns` is odd while that one
	 * changes. */
	_Alignas(64) _Atomic uint64_t synced_key;
	_Atomic uint64_t open_key, blocked_key, turns;
	/* And while the node starts from files: where the log ends, + 1; last key in it, + 1; how
	 * often it was looked for what others lack; the first key of that; enum wal_stage. */
	_Atomic uint64_t found_end, found_key, looks, cut_key, stage;
	uint64_t found_top; /* the largest key in the files, + 1; stored before found_key */
	struct log_verdict verdict;
	/* errno of another shard's log, without which this one cannot become final; ETIME if
	 * there is none to tell; 0: all is well */
	_Atomic uint32_t others_error;
	/* `end` and `last_key` as they were between two transactions: what is to be written. */
	_Alignas(64) _Atomic uint64_t committed;
	_Atomic uint64_t committed_key;
	_Atomic uint64_t mirrored; /* the unwritten frames before it are in log/mirror.h's file */
	_Atomic uint64_t mirrored_key; /* operations up to this key end before that */
	/* Written by the thread that writes the files. */
	_Alignas(64) _Atomic uint64_t written; /* everything before it is in files */
	_Atomic uint64_t synced;               /* and on the disk */
	/* Operations up to these keys end before `written` and `synced`. */
	_Atomic uint64_t written_key, disk_key;
	_Atomic uint64_t file;  /* number of the one that is written now; 0: none */
	_Atomic uint32_t error; /* errno of what keeps it from writing; 0: nothing */
	/* A sync was begun and did not succeed: nobody knows what of the file is on the disk. */
	_Atomic uint32_t is_doubtful;
	_Atomic uint64_t disk_job; /* number of the file operations under way; 0: none */
	uint64_t syncs, failures;
	_Atomic uint32_t salt; /* in the mark of the file that is written now; 0: not yet */
	struct log_part part[LOG_PARTS_MAX]; /* by number % LOG_PARTS_MAX */
};

/* errno of what keeps a write from being saved, and so from being taken; 0: nothing. */
static inline uint32_t log_words_refusal(const struct log_words *log)
{
	uint32_t own = atomic_load_explicit(&log->error, memory_order_acquire);
	return own != 0 ? own : atomic_load_explicit(&log->others_error, memory_order_acquire);
}

/* What a worker copies its shard for. Each kind has its own disk thread. */
enum copier_kind { COPIER_OF_CHECKPOINTS, COPIER_OF_SNAPSHOTS, COPIER_KINDS };

/* Checkpoints of the shard (worker/checkpoint/saver.c). Times are wall clock. */
struct checkpoint_words {
	_Atomic uint64_t wanted; /* [tx] how many were asked for */
	_Atomic uint64_t
		answered; /* these are covered by one that is on the disk, or have failed */
	_Atomic uint64_t begun_ms; /* of the one under way; 0: there is none */
	uint64_t progress;         /* of that, in thousandths */
	_Atomic uint64_t
		waits_for;       /* it is complete when the log is final up to here; 0: nothing */
	uint64_t saves;          /* successful ones */
	uint64_t saved_ms;       /* the last of these: when it ended, */
	uint64_t cut, bytes;     /* position of the log that it reaches, length of the file */
	uint64_t changes;        /* log_words.changes at the cut */
	uint64_t dirty;          /* log_words.dirty at the cut */
	uint64_t first_file;     /* of the log, that a start needs */
	_Atomic uint64_t called; /* of shard 0: how often it has called all shards to save */
	_Atomic uint64_t heard;  /* the last call that this one has followed */
	uint64_t took_ms;        /* the last one, successful or not */
	_Atomic uint32_t error;  /* its errno; 0: it succeeded */
	uint32_t deaths;         /* of workers that were at the one under way */
	/* How often the shard was to be loaded again from its files, and how often it was. */
	_Atomic uint64_t reload_wanted; /* [tx] */
	_Atomic uint64_t reloaded;
	uint64_t snapshot_cut; /* number of the snapshot whose cut was executed last */
	/* Written by each disk thread: the number of the job that it is in; 0: none. */
	_Atomic uint64_t disk_job[COPIER_KINDS];
	/* As `wanted` and `answered`, but only the requests that an RDB file must follow. */
	_Atomic uint64_t files_wanted; /* [tx] */
	_Atomic uint64_t files_answered;
};

enum { RESHARD_COPIED = 1000 };

/* The shard's copy for an online reshard (worker/reshard.c). */
struct reshard_words {
	uint64_t followed;         /* [tx] as shardpage.followed */
	_Atomic uint64_t backlog;  /* bytes that wait for the builder */
	_Atomic uint32_t progress; /* in thousandths */
	_Atomic uint32_t number;   /* of the reshard that those are about; stored after them */
	_Atomic uint32_t sealed;   /* of the reshard for whose cut it takes no more input */
};

/* Conflicts are counted by enum value_type, and last those between two types. */
enum { CONFLICT_OF_TYPES = TYPE__COUNT, CONFLICT_KINDS };

/* Replication. Positions are byte counts in the backlog (crdt/backlog.h) that only grow. */
struct replica_words {
	uint64_t end;         /* [tx] after the last record */
	uint64_t own_end;     /* [tx] after the last delta that this node wrote */
	uint64_t omitted_end; /* [tx] after the last one that was too large for the ring */
	uint64_t deltas_made, deltas_merged, states_merged, conflicts[CONFLICT_KINDS];
	uint64_t is_dropping_history;        /* it no longer waits for absent members */
	uint64_t late_writes, late_write_ms; /* that needed dropped history; when the last came */
	uint64_t clock_offset_ms;            /* the confirmed wall clock, less the monotonic one */
	_Alignas(64) _Atomic uint64_t size;  /* of the ring; 0: the shard is not replicated */
	_Atomic uint64_t begin;              /* the oldest record that is intact */
	/* `end`, `own_end` and shardpage.done between two transactions, stored in this order, and
	 * before the replies of those transactions are published. */
	_Atomic uint64_t committed, committed_own, committed_done;
	/* All records from here on are merged deltas. Stored before `committed`, and not rolled
	 * back. */
	_Atomic uint64_t local_end;
	/* Under a replication factor: scripts' writes outside the partitions of their keys. */
	_Atomic uint64_t undeclared_writes;
	_Atomic uint64_t resizes; /* incremented before each change of `size` that keeps records */
	/* Outside strong mode: of a client's last change of a library or an index definition. It is
	 * stored before the commit, and not rolled back. */
	_Atomic uint64_t libraries_stamp;
};

/* Causal mode: the shard's part in the latest round (crdt/round.h). */
struct round_words {
	_Atomic uint64_t staged, bounded, applied; /* round numbers, stored in this order */
	_Atomic uint64_t bound;
	uint64_t bytes;     /* in the staging area */
	uint64_t published; /* the messages within so many of them are never published again */
	uint64_t closes, verifies; /* the round's gate_words.is_closed and verified */
	uint64_t is_in_use;        /* the last worker ran in causal mode */
	struct cut_id cut;         /* the round's shardpage.cut, unless its term is 0 */
	uint64_t leads;            /* and its shardpage.leads */
	uint64_t logged;           /* [tx] the last round that is in the WAL as such (crdt/cut.c) */
	uint64_t loggable;         /* eventual mode: the last round that this shard may log so */
	_Atomic uint64_t is_alone; /* no other shard takes part in the staged round */
	uint64_t unused;
};

/* Causal mode: clients are kept out while any shard may lack writes that others depend on. */
struct gate_words {
	_Atomic uint64_t is_closed; /* changes at a round's point, so on all shards together */
	/* How often this shard was loaded from files or failed to merge a round, and how many
	 * of those times gossip has dealt with. */
	_Atomic uint64_t recoveries, verified;
};

/* Clients retry after LOADING. */
#define ERR_CATCHING_UP "LOADING catching up with peers until the data is causally consistent"

enum conflict_outcome {
	CONFLICT_LATER_WRITE,  /* of two values */
	CONFLICT_WRITE_KEPT,   /* against a removal */
	CONFLICT_CHANGE_LOST,  /* the value or list element that it changed is gone */
	CONFLICT_BOTH_REMOVED, /* the same list element */
	CONFLICT_TYPE_ORDER,
	CONFLICT_INCREMENT_LOST, /* its counter was deleted, and the record of that dropped */
	CONFLICT_ORDER_LOST,     /* a change in place came after later stamps were dropped */
	CONFLICT_OUTCOME__COUNT
};
enum { CONFLICT_LOG_ENTRIES = 128, CONFLICT_KEY_BYTES = 476 };

struct conflict_entry {
	uint64_t time_ms, count; /* of consecutive equal ones: the last time, and how many */
	uint32_t key_len;        /* may exceed the bytes that are kept */
	uint16_t winner, loser;  /* node ids; 0: unknown */
	uint16_t db;
	uint8_t type, outcome;
	uint8_t key[CONFLICT_KEY_BYTES];
};

/* A ring of the latest conflicts. A slot's version is odd while the worker writes it. */
struct conflict_log {
	_Atomic uint64_t count;
	struct conflict_slot {
		_Atomic uint64_t version;
		struct conflict_entry conflict;
	} slot[CONFLICT_LOG_ENTRIES];
};

/* What a shard uses of the limits that all shards share (worker/memory/usage.c,
 * worker/memory/eviction.c). */
struct shard_usage {
	_Atomic uint64_t data_bytes;     /* counted against maxmemory, unless staged */
	_Atomic uint64_t is_freeing;     /* some of them await lazy freeing */
	_Atomic uint64_t can_compress;   /* it can make room that way */
	_Atomic uint64_t evictable_keys; /* under the current policy */
	_Atomic uint64_t evict_rank;     /* see evict_rank() */
	_Atomic uint64_t evictions;
	_Atomic uint64_t tracked_keys;
	_Atomic uint64_t grown_bytes, sample; /* growth since that node-memory sample */
	_Atomic uint64_t staged_bytes; /* of data_bytes, in copies that a state sync is receiving */
	_Atomic uint64_t spare_bytes;  /* of its part of that sample, which it can give up */
};

/* Memory that a shard's requests take between two measurements (worker/memory/claim.c). */
struct shard_claim {
	_Atomic uint64_t overhead_bytes; /* of the allocator, which defragmentation leaves */
	_Atomic uint64_t recent_bytes;   /* of its arena that lately held no data, at most */
	/* What its arena holds, and what it held at the sample in shard_usage. */
	_Atomic uint64_t arena_bytes, sampled_arena_bytes;
	_Atomic uint64_t booked_bytes;    /* ipc/ledger.h */
	_Atomic uint64_t loan_bytes;      /* of buffers that must not displace data */
	_Atomic uint64_t unwritten_bytes; /* arena_unwritten_bytes() */
	_Atomic uint64_t stuck_bytes;     /* unread replies, and gaps that no pass will close */
};

/* For so long an element is kept for a proxy that was told of it. */
#define BH_TOLD_NS 200000000ull

struct shardpage {
	uint64_t magic;
	uint32_t abi;
	uint32_t shard;
	/* of settings and types that shape the arena; a difference forbids warm start */
	uint64_t layout_hash;
	_Atomic uint32_t state;      /* enum shard_state */
	_Atomic uint32_t pressure;   /* enum shard_pressure */
	_Atomic uint32_t generation; /* of the worker that wrote `state` */
	/* Set by the supervisor after a crash. The successor clears it when it has reloaded or
	 * verified the data, before it reads the routes or runs a request. */
	_Atomic uint32_t is_recovering;
	uint64_t verified_ms; /* monotonic: when this dataset was last kept after a crash, or 0 */
	_Alignas(64) _Atomic uint64_t seq; /* odd while a transaction changes the arena */
	_Atomic uint64_t done;             /* [tx] key of the last multi executed or voided */
	/* counts cold starts: a different dataset lies in the arena */
	_Atomic uint64_t arena_epoch;
	/* bytes of valid undo records; 0 is the commit point */
	_Alignas(64) _Atomic uint64_t undo_len;
	uint64_t hlc; /* [tx] last stamp given out */
	/* link of the running request: slot << 8 | ring index, else UINT64_MAX */
	uint64_t open_link;
	uint64_t open_position; /* its place in that ring */
	/* the request that was open when workers died one after the other, and how many did */
	uint64_t fatal_link, fatal_position;
	uint32_t fatal_deaths;
	uint32_t open_tick; /* shardpage_tick() when the running request was begun */
	uint64_t changes;   /* grows with every change of the data, even if it is rolled back */
	struct sleep_word sleep;
	struct link_position link[BH_PROXIES_MAX][BH_RING_GENERATIONS];
	_Alignas(64) uint64_t more_dbs; /* [tx] see shardpage_dbs() */
	struct fence_words fence;
	struct link_backlog backlog[BH_PROXIES_MAX][BH_RING_GENERATIONS];
	/* [tx] names with subscribers, by enum channel_kind, of which this shard is the owner;
	 * patterns and prefixes are known to all shards */
	uint64_t channels[CHANNEL_KINDS];
	/* [tx] keys that clients may hold in caches of their own, and how many may, added up */
	uint64_t tracked_keys, tracked_items;
	struct shard_stats stats;
	_Alignas(64) struct script_words script;
	_Alignas(64) struct log_words log;
	_Atomic uint64_t scripts_epoch; /* changes when a script is removed, or may be soon */
	/* [tx] not 0: a cold start has lost what the other shards know of scripts and functions */
	_Atomic uint64_t scripts_lost;
	/* [tx] bytes that the checkpoint under way was told of; log/checkpoint.h */
	uint64_t followed;
	_Alignas(64) struct checkpoint_words checkpoint;
	_Alignas(64) struct replica_words replica;
	_Alignas(64) struct shard_usage usage;
	/* [tx] stamp of the last message written or queued for each link; index as for `link` */
	_Alignas(64) _Atomic uint64_t message_stamp[BH_PROXIES_MAX][BH_RING_GENERATIONS];
	_Alignas(64) struct round_words round;
	_Alignas(64) struct gate_words gate;
	/* Strong mode, as of the last round: the latest cut that the shard has in full, and the
	 * term in which this node is the primary, or 0. */
	struct cut_id cut;
	uint64_t leads;
	uint64_t held_leadership; /* of the unpublished replies; 0: written as a replica */
	/* Recovery has found the WAL damaged, and the replica has yet to record that. */
	_Atomic bool has_lost_writes;
	_Atomic bool has_damaged_files; /* the last recovery has failed for that reason */
	/* For direct reads: `done` as of the last commit, and the partitions' sequence locks. */
	_Alignas(64) _Atomic uint64_t committed_done;
	_Atomic bool has_orphans; /* the ring of a dead proxy may still hold requests */
	struct {
		_Alignas(64) _Atomic uint64_t seq;
	} partition[BH_PARTITIONS];
	_Alignas(64) struct conflict_log conflict_log;
	_Alignas(64) struct shard_claim claim;
	_Alignas(64) struct feed_words feed;
	_Alignas(64) struct changes_words search;
	_Alignas(64) struct reshard_words reshard;
	/* Monotonic time of the oldest write that a client blocked on several shards has been told
	 * of, and has not come for; 0: none. It counts for BH_TOLD_NS (ADR 105). */
	_Alignas(64) _Atomic uint64_t told_ns;
	/* By database. Last, because most of these pages are never touched. */
	_Alignas(64) uint64_t keys[BH_DBS]; /* [tx] */
	uint64_t expires[BH_DBS];           /* [tx] */
	uint64_t subexpires[BH_DBS];        /* [tx] hashes with fields that expire */
	uint64_t avg_ttl_ms[BH_DBS];        /* estimated by the expiry cycle; 0: unknown */
};

static inline struct changes_area *shardpage_changes(const struct shardpage *page)
{
	return (struct changes_area *)((uintptr_t)page + SHARDPAGE_CHANGES_OFFSET);
}

/* The databases from this number on have never been used, so loops over databases end here. */
static inline unsigned shardpage_dbs(const struct shardpage *page)
{
	const uint64_t more = __atomic_load_n(&page->more_dbs, __ATOMIC_RELAXED);
	return more < BH_DBS - BH_MEMBER_DBS ? BH_MEMBER_DBS + (unsigned)more : BH_DBS;
}

/* Returns the sum of page->keys or of another of the page's counters by database. */
static inline uint64_t shardpage_sum(const struct shardpage *page, const uint64_t counts[BH_DBS])
{
	uint64_t sum = 0;
	for (unsigned db = 0, end = shardpage_dbs(page); db < end; db++)
		sum += counts[db];
	return sum;
}

/* Returns true if a round is staged. It may be visible on other shards already. */
static inline bool shardpage_is_in_round(const struct shardpage *page)
{
	uint64_t staged = atomic_load_explicit(&page->round.staged, memory_order_acquire);
	return staged > atomic_load_explicit(&page->round.applied, memory_order_acquire);
}

static inline bool shardpage_is_gated(const struct shardpage *page)
{
	uint64_t verified = atomic_load_explicit(&page->gate.verified, memory_order_acquire);
	return verified != atomic_load_explicit(&page->gate.recoveries, memory_order_acquire) ||
	       atomic_load_explicit(&page->gate.is_closed, memory_order_acquire);
}

/* Time for telling whether a request has been running for long: a bit more than a millisecond. */
static inline uint32_t shardpage_tick(uint64_t mono_ns)
{
	return (uint32_t)(mono_ns >> 20);
}

_Static_assert(offsetof(struct shardpage, seq) == 64, "own cache line");
_Static_assert(offsetof(struct shardpage, undo_len) == 128, "own cache line");
_Static_assert(sizeof(struct shardpage) <= SHARDPAGE_UNDO_OFFSET, "header area");

#endif
