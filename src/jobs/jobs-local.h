/* What the files of src/jobs share besides their public headers. */
#ifndef BULKHEAD_JOBS_JOBS_LOCAL_H
#define BULKHEAD_JOBS_JOBS_LOCAL_H

#include "bulkhead/jobs/archiver.h"
#include "bulkhead/jobs/clients.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/jobs/imports.h"
#include "bulkhead/jobs/operations.h"
#include "bulkhead/jobs/reshard.h"
#include "bulkhead/jobs/saves.h"
#include "bulkhead/jobs/wal.h"
#include "bulkhead/supervisor/service.h"
#include "bulkhead/supervisor/shards.h"

/* ---- archiver.c ---- */

/* The WAL files of one shard that the archive lacks, as a copy for a disk thread. */
struct archive_backlog {
	uint64_t first; /* number of the oldest; UINT64_MAX: there is no archive */
	uint64_t limit; /* archive-backlog */
	uint32_t shards;
	bool is_exceeded; /* set by archiver_needs() */
};

struct archive_backlog archiver_backlog(const struct node *node, uint32_t shard);

/* Returns true if WAL file `first` must stay because the archive lacks it. It need not if the files
 * from there up to `end` exceed the limit. `dir` is their directory. Blocks on the disk. */
bool archiver_needs(struct archive_backlog *backlog, int dir, uint64_t first, uint64_t end);

/* Counts and logs that a file was removed because the limit was exceeded. */
void archiver_note_gap(const struct node *node);

/* Enclose a start's rewrite of the files; the second follows only its success. The first completes
 * the archive's timeline, and blocks while that advances. A failure is only logged. */
void archiver_begin_rewrite(const struct node *node);
void archiver_end_rewrite(void);

/* A reshard has replaced the WALs. The archiver uploads the rest of the old ones, and its successor
 * begins a new timeline. */
void archiver_renew(const struct node *node);
/* Returns true while it needs the old files. Ends the upload if that has taken a minute. */
bool archiver_is_renewing(void);

/* ---- cluster/unsent_links.c ---- */

/* A request of mesh/unsent.h, as a copy for a disk thread. */
struct unsent_links {
	int dir_fd; /* the server's */
	uint32_t shards;
	uint64_t durable_lsn[BH_SHARDS_MAX];
	struct buf request;
	char name[LOG_NAME_BYTES]; /* of the new directory; stays empty if none was needed */
};

/* Durably makes a directory of ipc/unsent.h, unless the writes have been saved before. Returns 0 or
 * a negative errno. On the queue DISK_DATA, where the WAL's files are removed too. */
int unsent_links_make(struct unsent_links *links);

/* ---- exports.c ---- */

/* Starts an exporter on `files`, from snapshot_files_pack(); none may be running. It writes to the
 * socket `orders`, or with -1 to dbfilename. Both stay the caller's. Returns 0, and
 * snapshots_exported() follows, or a negative errno. */
int exports_convert_snapshot(const struct node *node, int orders, int files);

/* Kills the exporter, which must be running. Its client gets an incomplete file. */
void exports_cancel(void);

/* Is an exporter about to open files of the logs? Then none may be removed. */
bool exports_hold_files(void);

/* Returns true while an exporter reads the WAL for a client. */
bool exports_has_client(void);

/* ---- loader.c ---- */

/* Discards an interrupted load and decides whether there is something to load. Called before the
 * WAL is opened, unless the previous instance's memory is taken over. Errors are fatal. */
void loader_find(const struct node *node);

/* ---- wal/logswitch_state.c ---- */

/* Whether there is a log; bulkhead/jobs/wal.h shows the transitions. */
enum logswitch_state {
	LOGSWITCH_OFF,
	LOGSWITCH_BEGINS,
	LOGSWITCH_WHOLE,
	LOGSWITCH_ENDS,
	LOGSWITCH_ABANDONED,
};
struct logswitch {
	uint32_t number; /* of the last log that was begun */
	enum logswitch_state state;
	uint64_t saved;   /* BEGINS: set of shards whose first checkpoint is on the disk */
	bool is_busy;     /* the disk is working on the next state */
	int error;        /* BEGINS: errno that ends it; 0: none */
	bool is_set_back; /* because of that, the setting is on its way to no */
	/* The name of the workers' WAL directory below node->dir. Only for jobs of the queue
	 * DISK_DATA, because other jobs there rename it. */
	const char *dir;
};
extern struct logswitch logswitch; /* only logswitch.c changes it */

/* Is a worker that starts now given a log? */
bool logswitch_is_on(void);

/* ---- wal/logfiles.c ---- */

/* For a new worker. With `has_new_dir`, also closes the directory that was kept for it. */
void logfiles_forget(uint32_t shard, bool has_new_dir);

/* The new log counts: who waits for that is told. */
void logfiles_answer_base(const struct node *node);

/* ---- wal/kept_spills.c ---- */

/* Returns the descriptor, which stays this module's, or -ENOENT. */
int kept_spills_get(uint32_t shard);
/* Returns true if there is a file, and it belongs to no WAL. */
bool kept_spills_is_unnamed(uint32_t shard);

/* Takes the descriptor, and returns the one that is kept for its file. Returns a negative errno if
 * the service manager cannot be told: the worker must then do without the file. */
int kept_spills_put(const struct node *node, uint32_t shard, int fd, const struct stat *st);

/* Closes the files of the shards that a reshard has removed. */
void kept_spills_trim(const struct node *node);

/* ---- escrow.c ---- */

/* A worker waits for its WAL's lock. Kills an agent that may be holding it on a stalled disk. */
void escrow_yield(void);

/* Returns true if no agent runs or is about to. */
bool escrow_is_idle(void);
/* A reshard has replaced the WALs, and the new ones owe nothing. */
void escrow_reset(const struct node *node);

/* ---- loader_wal.c ---- */

/* Returns true if there is no WAL, or nothing was ever written to it. A WAL that is unreadable or
 * corrupt counts as used. */
bool loader_wal_is_unused(int dir_fd);

int loader_wal_sync_directory(int dir_fd);

/* Durably marks the WAL as holding an incomplete load, and removes that mark. */
int loader_wal_begin(int dir_fd);
int loader_wal_commit(int dir_fd);

/* Marks the WAL, if there is one, as older than the RDB file, and renames it so that no start loads
 * it. The mark protects the RDB file if that fails or is undone. `dir` is for the log. */
int loader_wal_retire(int dir_fd, const char *dir);
/* Gives the name that a WAL is retired to now, and logs that it has it. */
void loader_wal_retired_name(char name[LOG_NAME_BYTES]);
void loader_wal_log_retired(const char *dir, const char *name);

/* Tests that mark, and removes it. */
bool loader_wal_is_stale(int dir_fd);
int loader_wal_clear_stale(int dir_fd);

/* If the WAL holds an incomplete load, removes its files and then that mark. */
int loader_wal_roll_back(int dir_fd);

/* ---- cluster/member_file.c ---- */

/* Saves the table of a restored cluster: the same members under a new id, without what described
 * the old data. Fatal on failure. Before member_file_open(). */
void member_file_restore(const struct node *node, uint64_t cluster_id);

/* Returns the partition's record in the table that gossip sent last. */
const struct leadership_record *member_file_leader(unsigned partition);
/* Returns the term since which the partition is known to have moved only by clean handovers. */
uint64_t member_file_lossless_term(unsigned partition);

/* Returns true if the directory was started with a node-id. Blocks on the disk. */
bool member_file_exists(const struct node *node);

/* Removes the file from a directory whose data is standalone. Blocks on the disk. */
void member_file_remove(const struct node *node);

/* Returns the origin for a change of the placement rule (crdt/relocate.h). It is the same on all
 * members, and most likely differs for another cluster or change. */
unsigned member_file_origin(const char *old_rule, const char *new_rule);

/* ---- cluster/former_names.c ---- */

/* At startup. `previous` is the name of the node's last run, or empty. */
void former_names_open(const struct node *node, const char *previous);

/* ---- operations.c ---- */

/* Returns the set of running operations. */
uint32_t operations_running(const struct node *node);

/* ---- follower_file.c ---- */

/* What the next start must know about REPLICAOF, in a file of the data directory: that the data is
 * half of a full sync, and which former masters lack the writes of this server. */

/* At the start. Decides whether the configured replicaof applies, and says in the clock page
 * whether the data is partial. Returns false if the server must not connect to its master. */
bool follower_file_restore(struct node *node);

/* Before the data is replaced. Calls `done` once, from the event loop, unless another note is made
 * first. A failure is logged. */
void follower_file_note_partial(const struct node *node,
				void (*done)(const struct node *node, bool is_recorded));
/* When the data is whole. */
void follower_file_note_master(const struct node *node);
/* Whenever replicaof has changed. */
void follower_file_note_role(const struct node *node);

/* ---- snapshot_files.c ---- */

/* The temporary files of a snapshot, one per shard. Workers write them and the exporter reads
 * them. No function blocks. */

/* In the order in which an export tries them. */
enum snapshot_place {
	SNAPSHOT_IN_DATA_DIR,
	SNAPSHOT_IN_MEMORY,
	SNAPSHOT_IN_TMPDIR, /* $TMPDIR, or /var/tmp */
};

struct snapshot_files {
	enum snapshot_place place;
	uint32_t count; /* of `fd`; 0: they are not open */
	int fd[BH_SHARDS_MAX];
	struct snapshot_creation *creation; /* NULL: none is under way */
};

/* Returns a directory's name, or "memory". */
const char *snapshot_files_where(const struct node *node, enum snapshot_place place);

/* Creates the files in files->place, and checks that it accepts writes. Calls `done` once, from the
 * event loop, with 0 or a negative errno. A `timeout_ms` of 0 waits for the disk without limit. */
void snapshot_files_create(const struct node *node, struct snapshot_files *files,
			   uint32_t timeout_ms, void (*done)(const struct node *node, int err));

/* Removes the files, or cancels their creation without a call of `done`. */
void snapshot_files_close(const struct node *node, struct snapshot_files *files);

/* At start: removes those of an interrupted save. */
void snapshot_files_remove_stale(const struct node *node);

/* Returns a socket with one CONTROL_SNAPSHOT message per file, or a negative errno. */
int snapshot_files_pack(const struct snapshot_files *files);

/* Returns the bytes of memory that the files take. */
uint64_t snapshot_files_memory(const struct snapshot_files *files);

#endif
