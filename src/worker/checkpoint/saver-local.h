/* What the files of the saver share.
 *
 * The thread that writes checkpoints: one job at a time, so that no request waits for the disk. */
#ifndef BULKHEAD_WORKER_CHECKPOINT_SAVER_LOCAL_H
#define BULKHEAD_WORKER_CHECKPOINT_SAVER_LOCAL_H

#include "bulkhead/ipc/doorbell.h"
#include "bulkhead/log/file.h"

struct worker;

enum disk_call {
	DISK_WRITE,          /* the bytes */
	DISK_WRITE_AND_SYNC, /* likewise; everything written is on the disk afterwards */
	DISK_SYNC_DIRECTORY, /* and close it */
	DISK_CLOSE,          /* which frees a file that has no name any more */
};

struct disk_job {
	enum disk_call call;
	int fd;
	const void *from;
	uint64_t bytes;
	off_t at;
};

struct disk_thread {
	int bell;
	struct doorbell worker_bell;
	_Atomic uint64_t *shown_job; /* its word of checkpoint_words.disk_job */
	/* While is_busy, the rest is the thread's. */
	_Atomic bool is_busy;
	struct disk_job job;
	int error; /* what came of it: 0 or a negative errno */
};

void *disk_thread_main(void *arg);
/* The thread has nothing to do. What the job names stays as it is until that is so again. */
void disk_thread_give(struct disk_thread *t, struct disk_job job);
bool disk_thread_is_busy(const struct disk_thread *t);

/* saver_rules.c */
/* Has the shard's log become long, compared to its checkpoint? */
bool saver_log_is_long(const struct worker *w);
/* Has FLUSHALL request a save while there are save points, with or without a WAL. */
void saver_follow_flushes(const struct worker *w);
/* Calls all shards if the setting `save` says so. */
void saver_call(struct worker *w);
/* Before the first checkpoint of a new log, between requests: do all shards write one, and has this
 * one done every operation that any of them did before it did? So none is in one shard's checkpoint
 * and only behind another's. */
bool saver_may_begin_log(struct worker *w);
/* The number of the last call. */
uint64_t saver_last_call(const struct worker *w);

#endif
