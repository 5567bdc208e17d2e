/* Opens the WAL's directory and its newest file, for recovery and for a warm start. */
#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "wal/log-local.h"

/* After this many tries for the lock, its holder is probably waiting for a disk. */
enum { QUICK_TRIES = 1000, SLOW_TRY_MS = 100 };

static int open_for_reading(void *arg, uint64_t number)
{
	return log_ask(arg, LOG_READ, number, NULL);
}

static int open_for_writing(void *arg, uint64_t number)
{
	return log_ask(arg, LOG_GO_ON, number, NULL);
}

int log_ask_for_lock(struct worker_log *log, enum log_request request, struct control_log *told)
{
	int fd;

	for (int tries = 0; (fd = log_ask(log, request, 0, told)) == -EWOULDBLOCK; tries++)
		(void)poll(NULL, 0, tries < QUICK_TRIES ? 1 : SLOW_TRY_MS);
	return fd;
}

int log_open_directory(struct worker_log *log)
{
	struct control_log told;
	int fd = log_ask_for_lock(log, LOG_DIRECTORY, &told);

	if (fd < 0)
		return fd;
	log->files = (struct wal_files){ .io = &wal_disk,
					 .shard = log->w->index,
					 .first = told.first,
					 .last = told.last,
					 .open = open_for_reading,
					 .arg = log };
	if (log->writer.dir_fd >= 0)
		close(log->writer.dir_fd);
	log->writer.dir_fd = fd;
	return 0;
}

_Noreturn void log_refuse_files(const struct worker_log *log, int error, const char *format, ...)
{
	const struct worker *w = log->w;
	const bool is_damage = error == 0 || error == ENOENT || error == EIO || error == EBADMSG ||
			       error == EUCLEAN;
	const bool has_remedy = is_damage && cluster_mode(&w->settings).is_member &&
				w->settings.recover != RECOVERY_PEERS;
	char text[512];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	w->page->has_damaged_files = is_damage;
	if (has_remedy && w->page->log.is_complete)
		fatal(EX_CONFIG,
		      "%s. To copy it from the peers: bulkheadctl cluster repair-shard %u", text,
		      w->index);
	fatal(EX_CONFIG, "%s%s", text,
	      has_remedy ? ". To copy the shard from the peers, start with --recover=peers" : "");
}

void log_need_directory(struct worker_log *log)
{
	int err = log->files.open ? 0 : log_open_directory(log);

	if (err != 0)
		log_refuse_files(log, -err, "the directory wal/shard-%u cannot be used: %s%s",
				 log->w->index, strerror(-err), err == -ENOENT ? IF_GONE : "");
}

/* The file that is written now: the newest that was begun. */
int log_open_last(struct worker_log *log)
{
	if (log->writer.file.fd >= 0) /* by log_finish_predecessor() */
		return 0;
	struct wal_files files = log->files;
	files.open = open_for_writing;
	int err = wal_resume_newest(&log->writer, &files);
	if (err != -ENODATA)
		return err;
	if (log->w->page->log.base != LOG_BASE_NONE)
		log_error("the WAL files have disappeared: earlier writes are no longer on disk");
	return 0;
}

/* The file may be one that is not to be written any more. Once requests run, the next one might be
 * waited for by who has to fetch it. */
int log_fetch_spare(struct worker_log *log)
{
	struct control_log told;
	if (log->writer.spare.fd >= 0)
		return 0;
	int fd = log_ask(log, LOG_NEXT, 0, &told);
	if (fd < 0)
		return fd;
	log->writer.spare = (struct wal_file){ .fd = fd, .number = told.number };
	return 0;
}

int log_reopen(struct worker_log *log)
{
	int err = log->files.open ? 0 : log_open_directory(log);

	if (err == 0)
		err = log_open_last(log);
	if (err == 0)
		(void)log_fetch_spare(log);
	else
		log->files.open = NULL; /* a repair may change the directory */
	return err;
}
