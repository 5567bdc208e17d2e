/* What the files of the exporter share. All of them end the process when something fails: there is
 * nothing to go on with, and whoever reads what it writes sees that the end is missing.
 *
 *   main.c     orders, and the course of it all
 *   sources.c  the files of one shard
 *   cut.c      how much of the logs of a stopped server counts
 *   copy.c     a part of a shard's data, loaded from its files
 *   batch.c    a shard's keys, written in bounded memory
 *   temp.c     temporary files for what does not fit into memory
 *   output.c   the RDB file, and what stands around it
 *   file.c     the file that it goes to, if that gets a name
 *   divide.c   the same data for another number of shards or placement rule
 *   builder.c  the same for a server that runs
 *   revert.c   the same data without an unfinished conversion for replication
 *   unsent.c   the writes of a diverged node that its primary lacks
 */
#ifndef BULKHEAD_LIBEXEC_EXPORT_EXPORT_LOCAL_H
#define BULKHEAD_LIBEXEC_EXPORT_EXPORT_LOCAL_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/log/escrow.h"
#include "bulkhead/log/recovery.h"
#include "bulkhead/rdb/save.h"
#include "bulkhead/store/effect.h"
#include "bulkhead/store/shard.h"

/* ---- sources.c ---- */

/* A shard's files, which stay readable whoever removes them. */
struct source {
	unsigned shard;
	int dir;
	uint64_t checkpoint; /* its number; 0: there is none */
	bool is_running;     /* the server is */
	bool is_snapshot;    /* `file` is all there is */
	struct checkpoint_file file;
	struct checkpoint_facts facts; /* as its end says them */
	int *log;                      /* descriptors of the log's files from files.first on */
	uint64_t log_bytes;
	struct wal_files files;
	struct wal_index index;
	uint64_t limit;    /* frames beyond this position do not count */
	struct buf redone; /* effects that a start would add behind them */
};

/* Opens the newest checkpoint. Of a server that does not run, waits until none of its processes is
 * left, and keeps others away. */
void source_open(struct source *s, int dir_fd, unsigned shard, bool is_running);
/* Receives the shard's snapshot, a checkpoint without a WAL. Shard by shard, in order. */
void source_open_snapshot(struct source *s, unsigned shard);
/* Opens all of the log behind it. */
void source_open_log(struct source *s);
/* Of all its files: the data takes no more than about as much memory again. */
uint64_t source_bytes(const struct source *s);
/* Ends the process if reading has ended elsewhere than it should. `why`: of a frame that was
 * refused, or NULL. */
void source_check_end(const struct source *s, const struct wal_end *end, const char *why);

/* ---- mirror.c ---- */

/* Makes reads through s->files.io see the frames that only the mirror has (log/mirror.h). */
void source_add_mirror(struct source *s);

/* ---- cut.c ---- */

/* Sets the limits of all sources as a start of the server would, and what it would add. `escrow_fd`
 * as of escrow_read(). */
void cut_logs(struct source *sources, unsigned n, int escrow_fd);

/* ---- copy.c ---- */

/* Data in this process' own memory, as a worker has it. One at a time for each shard number. */
struct copy {
	struct shard sh;
	unsigned sources; /* added so far */
	uint64_t space;   /* of its arena */
	bool is_paged;
};

/* An empty one of this number, for the data of files that have `file_bytes`. */
void copy_begin(struct copy *c, unsigned shard, uint64_t file_bytes);
/* The same in temporary files, which the kernel pages in and out. One at a time. */
void copy_begin_paged(struct copy *c, unsigned shard);
/* The second if the temporary files are on a disk, and otherwise the first. */
void copy_begin_large(struct copy *c, unsigned shard, uint64_t file_bytes);
/* The same in the caller's memory, which is empty; c->space is the size of its arena. */
void copy_format(struct copy *c, unsigned shard, struct shardpage *page, void *memory);
/* Loads partitions `first` to `last` of the source, which are not there yet, and its libraries in
 * place of those that are. */
void copy_add(struct copy *c, const struct source *s, unsigned first, unsigned last);
/* Returns false to end the scan. */
typedef bool copy_scan_fn(void *arg, const struct stored_effect *stored);
/* Loads the source without its keys, and passes all its effects to `fn`, unless that is NULL.
 * Returns false if `fn` has ended the scan. */
bool copy_scan(struct copy *c, const struct source *s, copy_scan_fn *fn, void *arg);
/* The same for its checkpoint alone, if it has one. */
void copy_scan_checkpoint(struct copy *c, const struct source *s, copy_scan_fn *fn, void *arg);
/* Visits the keys of all visible databases. */
void copy_each_key(const struct shard *sh,
		   void (*visit)(void *arg, unsigned db, const struct entry *e), void *arg);
void copy_end(struct copy *c);

/* ---- output.c ---- */

struct output {
	struct rdb_save save;
	int fd;         /* -1: only counted */
	uint64_t bytes; /* written or counted */
	uint64_t keys;
	bool has_indexes;
};

void output_begin(struct output *o, int fd, unsigned version);
/* Writes what the buffer holds, if that is much. */
void output_step(struct output *o);
/* Writes the definitions of search indexes, which must come before libraries and keys. */
void output_indexes(struct output *o, const struct shard *sh);
/* of functions */
void output_libraries(struct output *o, const struct shard *sh);
void output_keys(struct output *o, const struct shard *sh);
void output_end(struct output *o);

/* ---- file.c ---- */

/* Returns a descriptor for writing. The file gets its name in file_end(), or none. A file of
 * that name which this server did not write is renamed, not replaced. */
int file_begin(int dir_fd, const char *dir, const char *name, bool is_snapshot);
void file_end(const char *name);

/* ---- divide.c ---- */

enum { MEMORY_PER_BYTE = 2 }; /* of the files, roughly, once they are loaded */

/* Makes the rewrites below use temporary files if the data takes more than `memory`. */
void divide_limit_memory(const char *dir, uint64_t file_bytes, uint64_t memory);
/* Durably creates a new shard's empty WAL and the file of its checkpoint. Returns a descriptor for
 * writing that, or a negative errno. */
int divide_create_files(int new_dir, unsigned shard, unsigned shards);
/* Replaces the logs of `n` shards in the server's directory by those of `shards`, which begin with
 * checkpoints of the same data. Whatever ends it leaves the one or the other. `prepare`, unless
 * NULL, may change each new shard before it is written. */
void divide(int dir_fd, const struct source *sources, unsigned n, unsigned shards,
	    void (*prepare)(struct shard *sh));
/* The same with a new placement rule; `origin` is for relocate_keys(). */
void divide_by_rule(int dir_fd, const struct source *sources, unsigned n, unsigned shards,
		    const char *rule, unsigned origin);

/* ---- revert.c ---- */

/* Rewrites partly converted data as standalone data, as divide() does, and leaves any other alone.
 * Returns false if the data is a cluster member's. */
bool revert_conversion(int dir_fd, const struct source *sources, unsigned n, unsigned shards);

/* ---- unsent.c ---- */

/* Reads the request in a directory of links (ipc/unsent.h), and creates the output beside it. */
void unsent_open(int dir_fd, const char *dir, uint64_t memory);
/* Writes the output. Returns false if it may lack a write. */
bool unsent_export(const struct source *sources, unsigned shards);

/* ---- temp.c ---- */

/* The exporter's temporary files. They have no names, so they vanish with the process. On a disk
 * their pages are page cache, which the kernel reclaims and node-memory does not count. */

/* ---- temp.c ---- */

enum { TEMP_HEAP_BLOCKS = 8 };
enum temp_file {
	TEMP_SPOOL,
	TEMP_ARENA,
	TEMP_PAGE,
	TEMP_HEAP, /* one for each block */
	TEMP__COUNT = TEMP_HEAP + TEMP_HEAP_BLOCKS
};

/* Creates all files, before the sandbox forbids it: in `dir` (which may be NULL), in the temporary
 * directory, or in up to `spare_memory` bytes. `data_bytes` is the size of the sources. */
void temp_open(const char *dir, uint64_t data_bytes, uint64_t spare_memory);
int temp_fd(enum temp_file file);
bool temp_is_on_disk(void);
/* Returns the bytes by which the files may still grow. */
uint64_t temp_room(void);
/* Ends the process with a message that names the place. */
_Noreturn void temp_exhausted(void);
/* Sets the length of a sparse file; 0 releases its space. */
void temp_resize(enum temp_file file, uint64_t bytes);
/* Extends an empty file and maps it like region_map(). */
void *temp_map(enum temp_file file, uint64_t address, uint64_t bytes);

/* ---- temp_heap.c ---- */

/* From now on, heap blocks that are large for a budget of `memory` bytes are temporary files. */
void temp_heap_install(uint64_t memory);

/* ---- spool.c ---- */

/* A byte sequence in TEMP_SPOOL that is written once and then read. All zeros is an empty one. */
struct spool {
	struct buf blocks; /* their numbers, as uint32_t */
	struct buf tail;   /* not written yet */
	uint64_t bytes;
	bool has_failed;
};

/* Each spool buffers about `buffer_bytes`. Together they leave `keep_free` bytes of the disk. */
void spool_configure(uint64_t buffer_bytes, uint64_t keep_free);
void spool_append(struct spool *s, const void *bytes, size_t len);
/* Ends the writing. Returns false, with the spool empty, if the disk did not take all of it. */
bool spool_finish(struct spool *s);
/* Appends the spool's block of this index to `out`. */
void spool_read(const struct spool *s, size_t index, struct buf *out);
void spool_fini(struct spool *s);

/* ---- batch.c ---- */

/* Writes a shard's keys in bounded memory (ADR 137).
 *
 * A shard's files are a sequence of effects. An effect on a key depends only on earlier effects on
 * its *lineage*, the names that renames connect, and on effects on whole databases or partitions.
 * A *batch* is a subsequence with all of these for some lineages, so it can be loaded alone.
 *
 *   lineage.c     which names belong together
 *   batch.c       the batch of a whole shard; reading and splitting a batch
 *   batch_load.c  loading it, in memory or in temporary files
 *   keys.c        splitting by lineage until the batches fit
 *   slices.c      splitting one hash, set or sorted set by element
 */

/* The shard numbers, and so the addresses, of the copies that exist at the same time. */
enum { COPY_OF_BATCH, COPY_OF_SCAN, COPY_OF_CATALOG };

/* ---- lineage.c ---- */

/* Joins the lineages of the two names of a KEY_MOVE. */
void lineage_join(const struct effect *move);
/* Returns the lineage of the effect's key: a well-mixed number, or 0 if it has no key. */
uint64_t lineage_of(const struct effect *e);
/* Returns the number that a lineage has after the joins since it was obtained. */
uint64_t lineage_resolve(uint64_t lineage);

/* ---- batch.c ---- */

struct record {
	struct stored_effect stored;
	uint64_t position; /* among the shard's effects */
	uint64_t lineage;
};

enum { BATCH_PARTS_MAX = 128, ROUTE_TO_ALL = BATCH_PARTS_MAX, ROUTE_TO_NONE };

struct split {
	const struct batch *whole;
	/* Returns the index of the record's part, or ROUTE_TO_*. Always the same for a record. */
	unsigned (*route)(const struct split *split, const struct record *r);
	unsigned count;
	unsigned first_spooled; /* earlier parts are always read from `whole` */
	struct batch *parts;
};

struct batch {
	const struct source *source;
	const struct split *split; /* that it is a part of; NULL: it is the whole shard */
	bool is_spooled;
	struct spool spool;
	uint64_t weight; /* estimates the memory of its keys; 0: it has none */
	bool has_many_lineages;
	/* One of its lineages. If any has most of the weight, it is that one. */
	uint64_t dominant, dominant_lead;
};

/* Returns false to end the reading. */
typedef bool record_fn(void *arg, const struct record *r);

/* Passes the batch's records to `fn` in order. Returns false if `fn` has ended that. */
bool batch_read(const struct batch *b, record_fn *fn, void *arg);
/* Creates split->parts from the other members, in one pass. `whole` must outlive them. */
void split_init(struct split *split);
void split_fini(struct split *split);

struct survey {
	struct batch all;
	/* The files give a field a TTL or a stream idempotency records, even if only for a time. */
	bool may_need_newer_version;
};

/* Also loads the shard's libraries into `catalog`. Survey all shards before using any batch. */
void survey_shard(struct survey *s, const struct source *source, struct copy *catalog);

/* ---- batch_load.c ---- */

/* Sets the memory for a batch's data, and how keys record their use. */
void batch_configure(uint64_t memory, enum evict_policy policy, unsigned lfu_decay_minutes);
/* Returns the number of parts that the batch should be split into, below BATCH_PARTS_MAX. */
unsigned batch_parts_needed(const struct batch *b);
/* Has the contract of effect_apply(), for an effect on a key of `b`. */
typedef bool batch_apply_fn(const struct batch *b, struct shard *sh, const struct effect *e);
/* Returns the batch's data, or NULL if it does not fit into memory. `apply` may be NULL for
 * effect_apply(). One batch can be loaded at a time. */
const struct shard *batch_load(const struct batch *b, batch_apply_fn *apply);
/* The same in temporary files; never NULL. */
const struct shard *batch_load_paged(const struct batch *b, batch_apply_fn *apply);
void batch_unload(void);

/* ---- keys.c, slices.c ---- */

/* Writes all keys of the batch. Each call produces the same bytes. */
void keys_write(const struct batch *b, struct output *o);
/* The same for a batch of one lineage. Returns false, with nothing written, if it cannot be
 * sliced. */
bool slices_write(const struct batch *b, struct output *o);

/* ---- builder.c ---- */

/* bulkhead-export --reshard: builds the shards of an online reshard (ipc/reshard.h). Every failure
 * ends the process, and the supervisor discards what it has built. */

/* ---- builder.c ---- */

_Noreturn void builder_run(void);

/* ---- builder_files.c: the checkpoints in wal.new. Without open, the others do nothing. ---- */

void builder_files_open(int dir_fd, unsigned shards, uint64_t disk_reserve);
/* Appends to a shard's checkpoint, which is synced in the background. */
void builder_files_write(unsigned shard, const struct buf *bytes);
/* Returns true if builder_files_sync() would have little to do. */
bool builder_files_are_current(void);
/* Blocks until all files are durable. */
void builder_files_sync(void);

/* ---- builder_pages.c ---- */

struct page_set {
	unsigned count;
	struct shardpage *page[BH_SHARDS_MAX];
};

/* Fills in the new shardpages from the old ones, which no longer change, so that their workers can
 * start warm. */
void builder_pages_carry(const struct page_set *old, const struct page_set *new);

#endif
