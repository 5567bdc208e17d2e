/* What of a checkpoint blocks on the disk. The thread is a second one, beside that of the log,
 * because a sync of many megabytes would hold up who waits for the log. It has no heap of its own.
 */
#include <errno.h>
#include <poll.h>

#include "bulkhead/base/thread.h"
#include "checkpoint/saver-local.h"

static int perform(const struct disk_job *job)
{
	int err = 0;
	switch (job->call) {
	case DISK_WRITE:
	case DISK_WRITE_AND_SYNC:
		err = wal_write_all(&wal_disk, job->fd, job->from, job->bytes, job->at);
		if (err == 0 && job->call == DISK_WRITE_AND_SYNC && wal_disk.sync(job->fd) != 0)
			err = -errno;
		return err;
	case DISK_SYNC_DIRECTORY:
		err = wal_disk.sync_directory(job->fd) != 0 ? -errno : 0;
		break;
	case DISK_CLOSE:
		break;
	}
	(void)wal_disk.close(job->fd);
	return err;
}

void *disk_thread_main(void *arg)
{
	struct disk_thread *t = arg;
	uint64_t jobs = 0;
	atomic_store_explicit(t->shown_job, 0, memory_order_relaxed);
	thread_ready();
	for (;;) {
		struct pollfd bell = { .fd = t->bell, .events = POLLIN };
		(void)poll(&bell, 1, -1);
		doorbell_clear(t->bell);
		if (!disk_thread_is_busy(t))
			continue;
		atomic_store_explicit(t->shown_job, ++jobs, memory_order_relaxed);
		t->error = perform(&t->job);
		atomic_store_explicit(t->shown_job, 0, memory_order_relaxed);
		atomic_store_explicit(&t->is_busy, false, memory_order_release);
		doorbell_ring(&t->worker_bell);
	}
}

void disk_thread_give(struct disk_thread *t, struct disk_job job)
{
	t->job = job;
	t->error = 0;
	atomic_store_explicit(&t->is_busy, true, memory_order_release);
	doorbell_kick(t->bell);
}

bool disk_thread_is_busy(const struct disk_thread *t)
{
	return atomic_load_explicit(&t->is_busy, memory_order_acquire);
}
