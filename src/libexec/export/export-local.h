/* What the files of the exporter share. All of them end the process when something fails: there is
 * nothing to go on with, and whoever reads what it writes sees that the end is missing.
 *
 *   main.c     orders, and the course of it all
 *   sources.c  the files of one shard
 *   cut.c      how much of the logs of a stopped server counts
 *   copy.c     a part of a shard's data, loaded from its files
 *   batch.h    a shard's keys, written in bounded memory
 *   temp.h     temporary files for what does not fit into memory
 *   output.c   the RDB file, and what stands around it
 *   file.c     the file that it goes to, if that gets a name
 *   divide.c   the same data for another number of shards or placement rule
 *   builder.h  the same for a server that runs
 *   revert.c   the same data without an unfinished conversion for replication
 *   unsent.c   the writes of a diverged node that its primary lacks
 */
#ifndef BULKHEAD_LIBEXEC_EXPORT_EXPORT_LOCAL_H
#define BULKHEAD_LIBEXEC_EXPORT_EXPORT_LOCAL_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/log/escrow.h"
#include "bulkhead/log/recovery.h"
#include "bulkhead/rdb/save.h"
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

#endif
