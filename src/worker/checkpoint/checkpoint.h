/* The interface of src/worker/checkpoint, with a section for each file. */
#ifndef BULKHEAD_WORKER_CHECKPOINT_CHECKPOINT_H
#define BULKHEAD_WORKER_CHECKPOINT_CHECKPOINT_H

#include "bulkhead/log/checkpoint.h"
#include "checkpoint/saver-local.h"
#include "worker.h"

/* ---- copier.c ---- */

/* Writes the shard's data to a file in checkpoint format, in paced steps between requests. The
 * saver uses it with a WAL, snapshots without one. */

enum copier_flag {
	COPIER_DURABLE = 1 << 0, /* sync the file */
	COPIER_UNPACED = 1 << 1, /* ignore checkpoint-rate */
};

enum copier_result {
	COPIER_WAITS, /* for the disk, or for its next step */
	COPIER_WORKED,
	COPIER_DONE,
	COPIER_FAILED, /* see `error` and `why` */
};

struct copier {
	struct worker *w;
	struct disk_thread disk;
	struct checkpoint *checkpoint; /* NULL: not copying */
	uint64_t bytes;                /* given to the disk so far */
	int error;                     /* a negative errno */
	const char *why;
	/* private */
	unsigned flags;
	int fd; /* -1: none */
	struct ev_timer pace;
	struct buf out, given; /* to be written; being written */
	uint64_t unsynced;
	uint64_t step_ns;  /* when the last step was due */
	uint64_t followed; /* shardpage.followed at the last step */
};

/* Starts the disk thread. Call it before the sandbox. */
void copier_init(struct copier *c, struct worker *w, enum copier_kind kind);
/* Takes `fd`, an empty file. The disk thread must be idle. */
void copier_begin(struct copier *c, int fd, unsigned flags);
/* One step, between transactions. After COPIER_DONE or COPIER_FAILED, copying has stopped. */
enum copier_result copier_step(struct copier *c);
/* Ends a checkpoint whose end was deferred, with the data as it is now. It must be copied. Returns
 * COPIER_DONE or COPIER_FAILED. */
enum copier_result copier_cut(struct copier *c);
/* After COPIER_DONE: writes the rest. Call it until it returns COPIER_DONE or COPIER_FAILED. */
enum copier_result copier_flush(struct copier *c);
/* Stops copying, complete or not. */
void copier_stop(struct copier *c);
/* Frees the buffers and returns the file's descriptor for the caller to close, or -1. The disk
 * thread must be idle. */
int copier_release(struct copier *c);

/* ---- saver.c ---- */

/* Checkpoints. With the WAL disabled, these functions drive snapshots instead. */

/* Before the sandbox: begins the thread that writes them. */
void saver_prepare(struct worker *w);
/* Between transactions, once a turn: goes on with the checkpoint under way, for a fraction of a
 * millisecond at most. False: there is nothing to do now. */
bool saver_turn(struct worker *w);
/* Before sleeping: has its thread done something? */
bool saver_has_news(const struct worker *w);
/* Called by the timer: does the log need a checkpoint, or do others wait for this shard's log? */
void saver_tick(struct worker *w);
/* Returns true while a checkpoint is under way, or waits for the WAL on any shard. */
bool saver_needs_tick(const struct worker *w);
/* The worker leaves in order. */
void saver_stop(struct worker *w);
/* An answer of the supervisor; takes the descriptor. */
void saver_told(struct worker *w, struct control_message *msg);

/* ---- snapshot.c ---- */

/* The shard's part in a save or an export that does not use the WAL (ADR 37, 68). */

/* These three are as in saver.c. */
void snapshot_prepare(struct worker *w);
bool snapshot_turn(struct worker *w);
bool snapshot_has_news(void);
/* Returns true from the order until the cut. A shard can be copied only once at a time, so no
 * checkpoint may be copied meanwhile. */
bool snapshot_needs_shard(void);
/* CONTROL_SNAPSHOT or CONTROL_SNAPSHOT_END; takes the descriptor. It only records the order, so it
 * may be called inside a transaction. */
void snapshot_told(struct control_message *msg);
/* After each cross-shard request: if that was the cut, ends the snapshot. */
void snapshot_check_cut(struct worker *w);

#endif
