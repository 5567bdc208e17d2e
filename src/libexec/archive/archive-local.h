/* What the files of bulkhead-archiver share.
 *
 *   main.c       orders, and trying the archive for bulkheadd --check
 *   archiver.c   its loop
 *   join.c       which history of the archive this server's log continues
 *   logs.c       copying logs, and writing the manifest
 *   checkpoints.c   copying checkpoints
 *   prune.c      finding what nobody needs any more; garbage.c deleting it
 *   notes.c      what the server's directory remembers of the archive
 *   restore.c    the way back: a server's directory from an archive
 *   download.c   fetching its files; progress.c what an interrupted restore has fetched
 *   cut.c        how much of the logs counts there
 *
 *   manifest.c   what there is; tail.c the log's files; place.c, directory.c, s3.c where it lies
 *   object.c     names and compression; moment.c the times that an operator gives
 */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_ARCHIVE_LOCAL_H
#define BULKHEAD_LIBEXEC_ARCHIVE_ARCHIVE_LOCAL_H

#include <curl/curl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/archive.h"
#include "bulkhead/log/checkpoint.h"
#include "bulkhead/log/escrow.h"
#include "bulkhead/log/frame.h"
#include "bulkhead/log/reader.h"
#include "manifest.h"

struct place;

/* ---- place.c ---- */

/* Where an archive lies: a directory, or a bucket of an S3-compatible store. Objects have names,
 * and are written whole: whoever looks finds all of one, or none.
 *
 * All functions block, for as long as the disk or the network takes. They return 0 or a negative
 * errno, and then place_why() says more; none is fatal but place_open(). Archiver and restore.
 */

/* Empty strings: not given. */
struct place_options {
	const char *to;       /* a path, or s3://BUCKET/PREFIX */
	const char *endpoint; /* of the store, https:// unless it has a scheme */
	const char *region;
	const char *credentials; /* path of a file; else the environment has them */
};

enum { PLACE_WHY_MAX = 512, PLACE_VERSION_MAX = 128 };

/* Ends the process with EX_CONFIG if the options cannot be right. The strings must stay. */
struct place *place_open(const struct place_options *options);
/* Opens the same place again, for use by another thread. */
struct place *place_clone(const struct place *p);
void place_close(struct place *p);
/* Why the last call failed, for people. */
const char *place_why(const struct place *p);
/* True if the same call may succeed later: the store was overloaded or unreachable. */
bool place_is_failure_temporary(const struct place *p);

/* `version` NULL: nobody else writes this name. Else it says which object is replaced, as
 * place_get() told, and says afterwards which one is there; "": none. -ESTALE: another one is
 * there, and nothing was written. A store that knows no conditions may not notice what happens at
 * the same moment. */
int place_put(struct place *p, const char *name, const struct buf *data, char *version);
/* Appends the object to `out`. -ENOENT: there is none. `version` may be NULL. */
int place_get(struct place *p, const char *name, struct buf *out, char *version);
/* -ENOENT: there is none. */
int place_size(struct place *p, const char *name, uint64_t *ret);
/* 0 also if there is none. */
int place_remove(struct place *p, const char *name);
/* Removes what an interrupted place_put() of this name may have left. */
void place_remove_partial(struct place *p, const char *name);

/* ---- object.c ---- */

/* The objects that hold WALs and checkpoints. The name of one begins with its session, which says
 * whether it is stored as it is or as one zstd frame (ADR 91). Sizes and data here are always the
 * uncompressed ones. Errors and blocking are as in place.c. */

enum { PIECE_BYTES = 16 << 20 }; /* of a log or checkpoint in one object, and in memory */

enum { OBJECT_NAME_MAX = 96 };

/* The object of a session's log that begins at this position; the next one begins where it ends. */
void name_log(char name[OBJECT_NAME_MAX], const char *session, unsigned shard, uint64_t at);
/* Piece number n of a checkpoint: PIECE_BYTES, or what is left. */
void name_checkpoint(char name[OBJECT_NAME_MAX], const struct archived_checkpoint *c, uint64_t n);

/* The same data always gives the same object, so that a request can be repeated. */
int object_put(struct place *p, const char *name, const struct buf *data);

/* Replaces what place_get() has read by the data. A corrupt object leaves the buffer empty. */
void object_unpack(const char *name, struct buf *data);

/* Reads a compressed object to find out. The size of a corrupt one may be given as 0. */
int object_size(struct place *p, const char *name, uint64_t *ret);

/* ---- tail.c ---- */

/* The log of a shard that runs, read from its files while they are written.
 *
 * Only what is *final* is copied (log/parts.h): no recovery ever cuts it off, so what was copied
 * once stays true. The files themselves say how far that is: each frame does, and a file's mark.
 *
 * Archiver. Blocks on the disk.
 */

struct tail {
	unsigned shard;
	int dir;
	/* By the last look: */
	uint64_t final, end; /* final up to here; there are frames up to there */
	uint64_t last_ms;    /* wall clock of the newest of them; 0: not known */
	uint64_t key;        /* of the last operation over several shards in them; 0: not known */
	struct wal_files files;
	struct wal_index index;
};

enum tail_state {
	TAIL_GOOD,
	TAIL_LATER,   /* files change at this moment, or the disk refuses: look again */
	TAIL_ANOTHER, /* this log does not go on where the copy ends, or lacks what comes next */
};

/* Ends the process if there is no such directory. */
void tail_open(struct tail *t, int dir_fd, unsigned shard);

/* Looks at what there is behind `end`, where the copy ends with the frame *last. */
enum tail_state tail_look(struct tail *t, uint64_t end, const struct archived_frame *last);
/* TAIL_ANOTHER unless a frame of this log ends at the position, or a file begins. tail_look() takes
 * that for granted where it knows no last frame. Reads up to a whole file. */
enum tail_state tail_check_boundary(struct tail *t, uint64_t position);
/* What is copied next: from `end`, where there is something final, so many whole frames that they
 * have `bytes`, or all that are final. */
struct tail_round {
	uint64_t from, bytes;
	uint64_t to;
	uint64_t last_ms; /* wall clock of the last one; 0: not known */
	struct archived_frame last;
};
enum tail_state tail_choose(struct tail *t, uint64_t end, uint64_t bytes, struct tail_round *ret);
/* Appends the log's bytes from `from` on, at most `max` of them and none from `to` on, to `out`. 0
 * or a negative errno. */
int tail_read(const struct tail *t, uint64_t from, uint64_t to, uint64_t max, struct buf *out);
/* Number of the file that has the position; 0: none. */
uint64_t tail_file(const struct tail *t, uint64_t position);

/* Wall clock of the change that the frame tells of; 0: it does not say. */
uint64_t frame_time_ms(const struct wal_view *frame);

/* ---- shared by all files ---- */

#define MANIFEST_NAME "manifest"

/* ---- the archiver --------------------------------------------------------------------------- */

/* Where objects of the log begin: those since the last checkpoint, so that a restore need not look
 * for them. Of too many every second one is forgotten. */
struct beginnings {
	uint64_t at[1024];
	size_t count;
};

/* The checkpoint that is being copied. */
struct copying {
	bool is_active;
	bool has_used_names; /* a piece was sent, successfully or not */
	int fd;
	uint64_t done; /* bytes */
	struct archived_checkpoint c;
	struct checkpoint_sum sum;
	/* By shard: it counts when the copies of the logs have come here, for then they have
	 * whatever it knows of operations over several shards. */
	uint64_t reach[BH_SHARDS_MAX];
};

struct archiver {
	struct place *place;
	char name[ARCHIVE_WHY_MAX]; /* of the place, in one line */
	const char *dir;            /* the server's */
	int dir_fd;
	unsigned shards;
	uint64_t interval_ms, keep_ms; /* keep_ms 0: for ever */
	/* Wall clock, or 0: checkpoints that began before rewritten_ms are from a reshard or
	 * another rewrite of the files, and have the state of switched_ms. */
	uint64_t switched_ms, rewritten_ms;
	bool only_continues; /* the WAL is about to be rewritten, so it gets no new history */
	bool compresses;
	char session[SESSION_BYTES];
	struct escrow escrow;         /* its head only */
	bool has_ended;               /* the server: all of its logs is final */
	struct archive_member member; /* all 0 on a standalone node */

	/* The archive, as this process has read or written it last. */
	struct manifest manifest;
	char version[PLACE_VERSION_MAX];
	bool is_joined;
	size_t mine;      /* index of the history that is continued */
	bool has_changed; /* the manifest is to be written */
	struct manifest notes;
	struct manifest garbage;
	bool is_pruning; /* the garbage has objects that pruning put there */
	/* Monotonic: when logs were looked at. */
	uint64_t looked_ms;
	bool has_written;     /* a manifest, in this process */
	bool is_before_begin; /* the history has not reached its first restore point */

	struct tail tail[BH_SHARDS_MAX];
	/* By shard: the round whose upload has failed; `to` is 0 if there is none. */
	struct tail_round failed[BH_SHARDS_MAX];
	struct beginnings beginnings[BH_SHARDS_MAX];
	struct copying copying;
	/* By shard: when the checkpoint was begun that is known to be damaged. It is not read
	 * again. */
	uint64_t damaged_ms[BH_SHARDS_MAX];
	struct archive_report report;
	char why[ARCHIVE_WHY_MAX];  /* of what failed last */
	char flaw[ARCHIVE_WHY_MAX]; /* what keeps a checkpoint from being copied; "": nothing */
};

/* All of these return 0; -EAGAIN: the files change at this moment, try again soon; or another
 * negative errno and a->why. */

static inline struct history *archiver_history(const struct archiver *a)
{
	return &a->manifest.history[a->mine];
}

/* Sends the report. The supervisor takes what it finds; one more comes soon. */
void archiver_send_report(struct archiver *a);

/* Notes why the place refuses. */
int archiver_refused(struct archiver *a, int error);

/* join.c */
/* Reads the manifest. From now on copies get new names. -ESRCH: only_continues, and no history
 * is continued. */
int archiver_join(struct archiver *a);

/* logs.c */
/* Updates a->member. Returns false if the supervisor has sent something else, or is gone. */
bool archiver_receive_member(struct archiver *a);
/* *ret_has_more: there is more than one round takes. */
int archiver_copy_logs(struct archiver *a, bool *ret_has_more);
/* Between two steps of something long: copies logs if that is due. */
int archiver_keep_up(struct archiver *a);
/* Everything copied so far counts afterwards. */
int archiver_write_manifest(struct archiver *a);

/* checkpoints.c */
/* Opens a checkpoint of the shard, if there is one. *ret_fd -1: there is none. */
int archiver_open_checkpoint(struct archiver *a, unsigned shard, int *ret_fd,
			     struct archived_checkpoint *ret);
/* Begins to copy one if that is due, or copies its next piece. *ret_has_more: there is another. */
int archiver_copy_checkpoint(struct archiver *a, bool *ret_has_more);
void archiver_drop_checkpoint(struct archiver *a);
/* The escrow is not copied: the archive waits for the shards that owe something. Reading it gives 0
 * or -EAGAIN; after that, and a look at the shard's tail, it can be told whether this one does. */
int archiver_read_escrow(struct archiver *a);
bool archiver_is_owing(struct archiver *a, unsigned shard);

/* prune.c */
/* Moves what is older than archive-keep from the manifest to the garbage. */
int archiver_prune(struct archiver *a);

/* garbage.c */
/* Once, at the start. */
void garbage_read(struct archiver *a);
/* Both add in memory only. A range ends early where an object is missing. */
void garbage_add_log(struct archiver *a, const struct archived_log *log);
void garbage_add_checkpoint(struct archiver *a, const struct archived_checkpoint *c);
int garbage_save(struct archiver *a);
/* Deletes a limited number of objects, and none that the manifest names. */
int garbage_collect(struct archiver *a);

/* notes.c */
/* A file of the server's directory that describes objects of this archive. Loading leaves *ret
 * empty if the file is missing, damaged or about another archive. Storing nothing removes it. */
void notes_load(const struct archiver *a, const char *file, struct manifest *ret);
int notes_store(struct archiver *a, const char *name, const struct manifest *m);
/* Once, at the begin. */
void notes_read(struct archiver *a);
/* The manifest is not there: -ENOENT if it has been. */
int notes_miss_archive(struct archiver *a);
/* After joining, before the first copy: writes the manifest, and removes what earlier sessions have
 * left behind. */
int notes_begin_session(struct archiver *a);
/* Before its first piece is copied. */
int notes_begin_checkpoint(struct archiver *a, const struct archived_checkpoint *c);

_Noreturn void archiver_run(struct archiver *a);

/* ---- the way back --------------------------------------------------------------------------- */

struct restore_request {
	struct place *place;
	const char *dir;
	uint64_t history; /* counted from 1; 0: the one that manifest_choose() takes */
	uint64_t time_ms; /* wall clock; UINT64_MAX: the newest state */
	/* The time was given as this span, up to time_ms. The archive must reach into it. */
	uint64_t earliest_ms;
	bool is_trial;     /* for verify-backup: no server will be started there */
	bool is_staged;    /* for cluster restore (stage.c); `place` is NULL for an empty node */
	bool accepts_loss; /* from another member's archive, or of a dropped partition */
	unsigned jobs;     /* objects fetched at once */
	unsigned retries;  /* per object, after a temporary failure */
};

/* Makes a server's directory of that state. Ends the process if that cannot be. */
void restore(const struct restore_request *request);
/* Prints the histories. */
void restore_list(const struct restore_request *request);

/* A shard's log in a file of its own. */
struct restored {
	unsigned shard, shards;
	int fd;
	uint64_t begin;     /* position of the first byte */
	uint64_t base;      /* cut of the checkpoint; frames from here on count */
	uint64_t operation; /* key of the last one over several shards in that */
	uint64_t limit;     /* and up to here */
	bool is_of_member;  /* one of those frames says so */
};

/* Returns the time of the frame's latest write, or 0. Sets *ret_has_membership if the frame says
 * that the log is a member's. */
uint64_t restore_inspect_frame(const struct wal_view *frame, bool *ret_has_membership);
/* Sets the limits so that operations over several shards are whole, and nothing is newer than the
 * time. `n` shards. */
void restore_cut(struct restored *logs, unsigned n, uint64_t time_ms);

/* ---- aws_keys.c ---- */

/* Access keys for an S3-compatible store, and how they are read from a file or the environment. No
 * error holds a secret. */

enum { AWS_KEY_MAX = 256, AWS_TOKEN_MAX = 16384, AWS_ERROR_MAX = 512, AWS_ENDPOINT_MAX = 128 };

struct aws_keys {
	char key[AWS_KEY_MAX], secret[AWS_KEY_MAX];
	char token[AWS_TOKEN_MAX]; /* empty unless the keys are temporary */
};

/* Formats the error and returns false. */
bool aws_refuse(char error[AWS_ERROR_MAX], const char *format, ...)
	__attribute__((format(printf, 2, 3)));

/* Returns the environment variable, or NULL if it is unset or empty. */
const char *aws_variable(const char *name);

/* Returns the value of `variable`, which names one service's endpoint, or else that of
 * AWS_ENDPOINT_URL, or NULL. */
const char *aws_configured_endpoint(const char *variable);

/* Writes the URL that AWS has for a service in a region. */
void aws_default_endpoint(const char *service, const char *region, char url[AWS_ENDPOINT_MAX]);

/* Validates and copies the values, of which NULL means empty. `source` is for the error. */
bool aws_keys_set(const char *key, const char *secret, const char *token, const char *source,
		  struct aws_keys *out, char error[AWS_ERROR_MAX]);

/* Reads the profile $AWS_PROFILE, or else "default", from a file in the format of
 * ~/.aws/credentials. A file without sections needs no profile name, and one with a single profile
 * needs none unless $AWS_PROFILE is set. May block on the disk. */
bool aws_keys_read(const char *path, struct aws_keys *out, char error[AWS_ERROR_MAX]);

/* Returns true if the file is readable and has an access key under exactly that profile. */
bool aws_keys_are_in(const char *path);

/* ---- aws_role.c ---- */

/* Fetches the temporary keys of a role: from STS for a web identity token, or from a container's
 * credentials endpoint. Neither has a default address: the environment must name it. */

/* The result of asking a source for keys. */
struct aws_grant {
	struct aws_keys keys;
	uint64_t expires_ms; /* wall clock; 0: they do not expire */
	char error[AWS_ERROR_MAX];
	bool is_failure_temporary;
};

/* These return true if the environment selects the source. They end the process with EX_CONFIG if
 * it does so incompletely. */
bool aws_role_has_web_identity(void);
bool aws_role_has_container(void);

/* These fill in a zeroed grant, and return false on failure. They read the token file each time,
 * and block for up to 20 s. Any thread. */
bool aws_role_ask_sts(struct aws_grant *grant);
bool aws_role_ask_container(struct aws_grant *grant);

/* ---- aws_credentials.c ---- */

/* Chooses the source of the S3 keys, and renews them. Each thread needs its own instance. */

enum aws_source { AWS_FROM_FILE, AWS_FROM_ENVIRONMENT, AWS_FROM_STS, AWS_FROM_CONTAINER };

struct aws_credentials {
	enum aws_source source;
	char path[PATH_MAX];    /* AWS_FROM_FILE */
	struct aws_grant grant; /* the last good keys, and the last error */
	uint64_t renew_ms;      /* monotonic */
};

/* Uses the file at `path`, or if that is empty the first source that the environment has, in the
 * order of AWS' tools. Ends the process with EX_CONFIG if there is none. Sends no request. */
void aws_credentials_init(struct aws_credentials *c, const char *path);

/* Renews the keys if that is due. Returns false if there are none that may still be valid. */
bool aws_credentials_prepare(struct aws_credentials *c);

/* Asks the source now. Returns false, and keeps the old keys, if that fails. */
bool aws_credentials_renew(struct aws_credentials *c, bool *ret_have_changed);

/* ---- download.c ---- */

/* Fetches the checkpoints and WALs of a restore into LOG_NEW_DIR: in parallel, with retries, and
 * continuing where an interrupted restore stopped. `bulkheadctl restore` only. */

enum { RESTORED_FILE_NUMBER = 1 };

struct download {
	const struct restore_request *request;
	const struct history *history;
	const struct absence *absence; /* of the member at the restore point, or NULL */
	int dir_fd;                    /* the data directory, locked */

	int new_dir;
	struct restored log[BH_SHARDS_MAX];
	uint64_t fetched_bytes, reused_bytes;
};

/* Fills in the fields from `new_dir` on, or ends the process. After a failure that can pass, such
 * as an unreachable store or a full disk, the files stay for the next attempt. */
void download_run(struct download *d);

/* place_get() that retries temporary failures with back-off. Any thread, with its own place. */
int download_object(struct place *p, const char *name, unsigned retries, struct buf *out);

/* ---- dropped.c ---- */

/* Finds the partitions that a member was without at a restore point. */

/* Returns the checkpoint to restore the shard from, or NULL to begin with an empty shard. */
const struct archived_checkpoint *dropped_choose_checkpoint(const struct download *d,
							    unsigned shard);

/* After restore_cut(). Returns the time of the earliest drop that is still in effect, or 0. */
uint64_t dropped_since_ms(const struct download *d);

/* ---- http.c ---- */

/* What requests to the object store and to the sources of its credentials have in common. */

/* Returns a handle with timeouts and $AWS_CA_BUNDLE, for which a bare host means HTTPS. Fatal on
 * failure. After curl_global_init(). */
CURL *http_open(void);

/* These return true if the same request may succeed later. */
bool http_is_error_temporary(CURLcode result);
bool http_is_status_temporary(long status);

/* Copies the text that follows `tag`, such as "<Code>", in an XML answer; "" if there is none. */
void http_find_text(struct buf *answer, const char *tag, char *dst, size_t size);

/* ---- moment.c ---- */

/* A time as an operator gives it to `restore`. */

/* Unix time. A time in whole seconds stands for all of that second. */
struct moment {
	uint64_t first_ms, last_ms;
};

/* Accepts RFC 3339, where a missing offset means UTC, and Unix time in seconds, with or without a
 * fraction, or in milliseconds. Returns false for anything else, and for times before 1970. */
bool moment_parse(const char *text, struct moment *ret);

/* ---- progress.c ---- */

/* The record in LOG_NEW_DIR of what a restore has fetched so far. The caller syncs data before
 * recording it. Calls for different shards or pieces may run in different threads. Functions that
 * return int return 0 or a negative errno. */

/* The WAL is complete up to `lsn`, where an object of this session ends. 0: nothing is. */
struct wal_progress {
	uint64_t lsn;
	char session[SESSION_BYTES];
};

/* Opens the LOG_NEW_DIR of an interrupted restore of as many shards, or else makes a new one. */
int progress_open(int dir_fd, unsigned shards, int *ret_new_dir, int *ret_fd);
/* Call it before the fetched files are changed. Closes `fd`. */
int progress_remove(int new_dir, int fd);

/* True if the shard's files are from this history and checkpoint; `c` may be NULL. */
bool progress_can_resume(int fd, const struct history *h, unsigned shard,
			 const struct archived_checkpoint *c, uint64_t *ret_lsn);
/* Durably forgets the shard's progress, and records which checkpoint is fetched next. */
int progress_reset(int fd, unsigned shard, const struct archived_checkpoint *c);

bool progress_has_piece(int fd, unsigned shard, uint64_t n);
int progress_add_piece(int fd, unsigned shard, uint64_t n);
int progress_set_wal(int fd, unsigned shard, const struct wal_progress *wal);

/* ---- stage.c ---- */

/* The archiver's part of `bulkheadctl cluster restore` (ipc/staged_restore.h). A server may be
 * running in the data directory. The functions end the process on failure. */

/* Returns the id of the member whose directory it is, or 0 if none has run there. */
unsigned stage_node_id(const struct restore_request *request);

/* Checks that a server can install the restore, and returns RESTORE_NEW_DIR, locked and without a
 * LOG_DIR. What an interrupted download has left stays in it. */
int stage_open(const struct restore_request *request, int dir_fd);

/* Makes that directory RESTORE_READY_DIR. Without a LOG_DIR in it, the node will be empty. */
void stage_commit(const struct restore_request *request, int dir_fd, int stage_fd,
		  unsigned only_node_id);

/* ---- users.c ---- */

/* The replicated users in an archive (ADR 153). */

/* Copies the server's users if they have changed. Returns 0, or a negative errno and a->why. */
int users_archive(struct archiver *a);

/* Leaves the archive's users in request->dir for the next start, unless the directory has had its
 * own since `time_ms`. Ends the process if that fails. */
void users_restore(const struct restore_request *request, uint64_t time_ms);

#endif
