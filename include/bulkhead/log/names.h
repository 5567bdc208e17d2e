/* The names of the log's files and of checkpoints: LOG_DIR/shard-N/NUMBER.log and
 * NUMBER.checkpoint. For those who open them: the supervisor and its helpers. */
#ifndef BULKHEAD_LOG_NAMES_H
#define BULKHEAD_LOG_NAMES_H

#include <stdint.h>

#define LOG_DIR "wal"
#define LOG_NEW_DIR "wal.new"     /* becomes LOG_DIR when it is complete */
#define LOG_OLD_PREFIX "wal.off-" /* and a time: was LOG_DIR until other data replaced it */
#define LOG_SUFFIX ".log"
#define CHECKPOINT_SUFFIX ".checkpoint"
#define ESCROW_NAME "escrow" /* in LOG_DIR: log/escrow.h */
#define SPILL_NAME "spill"   /* in a shard's directory: base/spill.h */
#define MIRROR_NAME "mirror" /* likewise: log/mirror.h */
/* Exists while the WAL holds an incomplete load of Redis files (ADR 30). */
#define WAL_LOADING_PATH LOG_DIR "/loading"
/* In LOG_DIR: a member's archive was restored outside its cluster, and no server has used it yet.
 * A start without a node-id makes the data standalone. */
#define WAL_DETACHED_NAME "detached"
/* In LOG_DIR: identifies the RDB file that rdb-on-save wrote last. */
#define WAL_RDB_ID_NAME "rdb-id"
/* In the server's directory: the same for the RDB file of a server without a WAL. */
#define SNAPSHOT_RDB_ID_NAME "snapshot.rdb-id"
enum { LOG_NAME_BYTES = 64 };

/* A shard's temporary file during a save without a WAL, in the server's directory (ADR 37). */
void snapshot_file_name(char name[LOG_NAME_BYTES], unsigned shard);

/* Appends a wall-clock time to a prefix of up to 32 bytes: PREFIX-20260517T082103.250Z. */
void log_dated_name(char name[LOG_NAME_BYTES], const char *prefix, uint64_t ms);

/* Below the server's directory. */
void log_shard_dir(char name[LOG_NAME_BYTES], unsigned shard);
void log_file_name(char name[LOG_NAME_BYTES], uint64_t number, const char *suffix);

/* These return a descriptor or a negative errno, and follow no link. `flags` as of open(2). */
int log_open_name(int dir_fd, const char *name, int flags);
int log_open_unnamed_spill(int dir_fd); /* for one caller at a time */
int log_open_file(int dir_fd, uint64_t number, int flags);
/* An empty file for the log to go on in: `last`, if a predecessor did not come to use it, or a new
 * one behind it. */
int log_open_next(int dir_fd, uint64_t last, uint64_t *ret_number);

/* Shards whose directories there are in the server's one; at most BH_SHARDS_MAX. */
unsigned log_count_shards(int dir_fd);

/* Ends the process with `status` if LOG_DIR exists but cannot be read. Such a WAL would
 * otherwise look like none. `dir` is the path of dir_fd, for the message. */
void log_refuse_unreadable(int dir_fd, const char *dir, int status);

/* What there is in a shard's directory, by number; 0: none. */
struct log_inventory {
	uint64_t log_first, log_last;
	uint64_t checkpoint_first, checkpoint_last;
};

/* `before`: checkpoints from this number on are passed over. 0 or a negative errno. Blocks on the
 * disk. */
int log_take_inventory(int dir_fd, uint64_t before, struct log_inventory *ret);

/* Makes LOG_NEW_DIR with directories for so many shards; what there was of it is removed. Returns
 * its descriptor or a negative errno. Blocks on the disk. */
int log_make_new_dir(int dir_fd, unsigned shards);
/* Removes what is left of it. 0 or a negative errno. */
int log_remove_new_dir(int dir_fd);
/* The same for any directory, which need not exist. */
int log_remove_tree(int dir_fd, const char *name);

/* Exchanges LOG_NEW_DIR and LOG_DIR in one step, so that there is always a WAL. The caller syncs
 * dir_fd. Returns 0 or a negative errno. */
int log_exchange_new_dir(int dir_fd);
/* Tries that with two empty directories. Returns why it cannot work, or NULL. The text is valid
 * until the next call. */
const char *log_exchange_refusal(int dir_fd);

#endif
