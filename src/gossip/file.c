/* The job belongs to the thread between the two events, whose system calls order the accesses. */
#include "file.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/base/thread.h"
#include "bulkhead/mesh/file.h"

static struct {
	int fd[MESH_FILES];
	unsigned count;
	int start_event, done_event;
	struct mesh_file_job *_Atomic job;
	_Atomic int error;
} file = { .done_event = -1 };

/* Returns 0 or an errno. */
static int carry_out(struct mesh_file_job *job)
{
	const bool reads = job->kind == MESH_FILE_READ;
	const int fd = file.fd[job->file];
	struct buf *bytes = &job->bytes;
	if (!reads && ftruncate(fd, (off_t)job->offset) != 0)
		return errno;
	for (size_t done = 0; done < bytes->len;) {
		const off_t at = (off_t)(job->offset + done);
		const ssize_t n = reads ? pread(fd, bytes->data + done, bytes->len - done, at)
					: pwrite(fd, bytes->data + done, bytes->len - done, at);
		if (n > 0)
			done += (size_t)n;
		else if (n == 0 && reads)
			bytes->len = done;
		else if (n == 0 || errno != EINTR)
			return n == 0 ? ENOSPC : errno;
	}
	return job->kind == MESH_FILE_SYNC && fdatasync(fd) != 0 ? errno : 0;
}

static void *run(void *arg)
{
	thread_run_in_background();
	thread_ready();
	for (eventfd_t count;;) {
		if (eventfd_read(file.start_event, &count) != 0)
			continue;
		file.error = carry_out(file.job);
		(void)eventfd_write(file.done_event, 1);
	}
	return arg;
}

void file_open(int fd)
{
	BH_ASSERT(file.count < MESH_FILES);
	file.fd[file.count++] = fd;
	if (file.count < MESH_FILES)
		return;
	file.start_event = eventfd(0, EFD_CLOEXEC);
	file.done_event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (file.start_event < 0 || file.done_event < 0)
		fatal(EX_OSERR, "eventfd: %m");
	thread_start("rollback", run, NULL);
}

void file_attach(struct mesh *m)
{
	if (file.count == MESH_FILES)
		mesh_file_attach(m);
}

void file_start_job(struct mesh *m)
{
	struct mesh_file_job *job = file.count == MESH_FILES ? mesh_file_take(m) : NULL;
	if (job == NULL)
		return;
	file.job = job;
	(void)eventfd_write(file.start_event, 1);
}

int file_done_fd(void)
{
	return file.done_event;
}

void file_finish_job(struct mesh *m)
{
	eventfd_t count;
	if (eventfd_read(file.done_event, &count) == 0)
		mesh_file_done(m, file.error);
}
