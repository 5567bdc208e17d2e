/* File operations of the running supervisor. They run on threads, so that the event loop never
 * waits for a disk (ADR 67). All functions are for the event loop's thread, and none blocks except
 * disk_stop(). */
#ifndef BULKHEAD_SUPERVISOR_DISK_H
#define BULKHEAD_SUPERVISOR_DISK_H

#include <ev.h>
#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/list.h"
#include "bulkhead/supervisor/node.h"

/* Each queue runs its jobs one at a time, in order. Files that may be on different disks, or that
 * must not wait for each other's syncs, have different queues. */
enum disk_queue {
	DISK_DATA,    /* the WAL's files and snapshots */
	DISK_STATE,   /* state_file.h */
	DISK_CONFIG,  /* the configuration, ACL file, certificates and temporary files */
	DISK_LOGFILE, /* reopening the log file */
	DISK_BULK,    /* freeing what a reshard has replaced */
	DISK_QUEUE__COUNT
};

enum {
	DISK_QUEUE_MAX = 1024, /* waiting jobs per queue; a worker has at most four */
	DISK_STALL_MS = 5000,  /* a job that runs for longer is reported as stalled */
};

/* The first member of the submitter's own struct, which must live until `done` is called. */
struct disk_job {
	const char *what; /* for messages, such as "writing bulkhead.members" */
	/* Runs on the queue's thread, and may use only the job and state that never changes.
	 * Returns a negative errno on failure. */
	int (*run)(struct disk_job *job);
	/* Called once, in the event loop. `result` is that of `run`. If that was not called, it is
	 * -ECANCELED, or -ENOBUFS for a full queue. */
	void (*done)(struct disk_job *job, int result);
	/* Optional. Called at most once, before `done`, when the job is unfinished after
	 * `timeout_ms`. The time for which the running job has blocked the queue counts too. */
	void (*timed_out)(struct disk_job *job);
	uint32_t timeout_ms;
	const void *owner; /* for disk_cancel() */

	/* Private. */
	struct list link;
	uint64_t waited_ms;
	bool has_timed_out;
	int result;
};

/* Starts the threads. Fatal on failure. */
void disk_start(struct ev_loop *loop);

/* Waits for all jobs, however long they take. After the event loop has ended. */
void disk_stop(void);

/* Queues the job. Before disk_start() and after disk_stop(), runs it and calls `done` at once. */
void disk_submit(enum disk_queue queue, struct disk_job *job);

/* The same for a job without a timeout, an owner or data of its own. `run` may read only those
 * members of the node that never change, and those that the caller keeps from changing. */
typedef int (*disk_run_fn)(const struct node *node);
typedef void (*disk_done_fn)(const struct node *node, int result);
void disk_call(enum disk_queue queue, const struct node *node, const char *what, disk_run_fn run,
	       disk_done_fn done);

/* Cancels the owner's jobs that have not started. */
void disk_cancel(const void *owner);
/* A `timed_out` that does this for the job's owner. */
void disk_give_up(struct disk_job *job);

/* Closes a file in the background. Closing a removed file frees its blocks, which takes time. */
void disk_release(enum disk_queue queue, int fd);

/* Removes a file on the queue DISK_DATA, and ignores errors. */
void disk_remove(int dir_fd, const char *name);

/* Advances the timeouts, and logs the beginning of a stall. With each tick. */
void disk_tick(const struct node *node);

/* Returns `what` of a stalled job and sets *ret_ms to its running time, or returns NULL. */
const char *disk_stall(uint64_t *ret_ms);

#endif
