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

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/archive.h"
#include "bulkhead/log/checkpoint.h"
#include "bulkhead/log/escrow.h"
#include "bulkhead/log/frame.h"
#include "manifest.h"
#include "object.h"
#include "place.h"
#include "tail.h"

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
	bool is_staged;    /* for cluster restore (stage.h); `place` is NULL for an empty node */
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

#endif
