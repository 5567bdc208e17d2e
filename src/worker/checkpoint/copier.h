/* Writes the shard's data to a file in checkpoint format, in paced steps between requests. The
 * saver uses it with a WAL, snapshots without one. */
#ifndef BULKHEAD_WORKER_CHECKPOINT_COPIER_H
#define BULKHEAD_WORKER_CHECKPOINT_COPIER_H

#include "bulkhead/log/checkpoint.h"
#include "checkpoint/saver-local.h"
#include "worker.h"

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

#endif
