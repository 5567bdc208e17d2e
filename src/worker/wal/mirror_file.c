/* The worker's use of the mirror (log/mirror.h): it gets the file, tries again after a failure, and
 * decides which replies the mirror allows.
 *
 * Without a usable mirror nothing is lost. The writer then writes each frame at once, and replies
 * wait for that. With appendfsync always they wait for the sync anyway, so the mirror is not used.
 */
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/log/names.h"
#include "wal/log-local.h"

/* Lets the supervisor replace this worker if it is killed while it waits for the disk there. */
static void show_use(const struct worker_log *log, bool is_in_mirror)
{
	atomic_store_explicit(&log->w->crash->is_in_mirror, is_in_mirror, memory_order_relaxed);
}

static void on_commit(struct shard *sh)
{
	struct worker_log *log = (struct worker_log *)(void *)sh->journal.wal;
	mirror_file_update(log);
}

void mirror_file_attach(struct worker_log *log)
{
	log->w->shard.journal.on_commit = on_commit;
}

void mirror_file_update(struct worker_log *log)
{
	if (log->fsync == FSYNC_ALWAYS)
		return;
	show_use(log, true);
	wal_mirror_update(&log->mirror.file, log->w->page);
	show_use(log, false);
}

void mirror_file_ask(struct worker_log *log)
{
	if (log->mirror.file.map != NULL || log->mirror.file.error != 0 || log->mirror.is_asked ||
	    log->fsync == FSYNC_ALWAYS)
		return;
	log->mirror.is_asked = true;
	log_send(log, LOG_MIRROR, 0);
}

void mirror_file_take(struct worker_log *log, const struct control_log *answer, int fd)
{
	log->mirror.is_asked = false;
	log->mirror.file.error = answer->error != 0
					 ? answer->error
					 : -wal_mirror_open(&log->mirror.file, fd, answer->last);
}

static void retry(struct worker_log *log, uint64_t now_ms)
{
	struct worker_mirror *m = &log->mirror;
	if (!m->has_warned)
		log_warn("cannot use " LOG_DIR "/shard-%u/" MIRROR_NAME ": %s; until that works, "
			 "replies wait for the write to the WAL, which is slower",
			 log->w->index, strerror(m->file.error));
	m->has_warned = true;
	if (now_ms - m->retried_ms < OPEN_RETRY_MS)
		return;
	m->retried_ms = now_ms;
	m->file.error = 0;
}

void mirror_file_tick(struct worker_log *log, uint64_t now_ms, bool is_calm)
{
	const struct log_words *words = &log->w->page->log;
	if (log->mirror.file.error != 0) {
		retry(log, now_ms);
	} else if (is_calm && words->disk_job == 0 && words->error == 0) { /* the disk answers */
		show_use(log, true);
		wal_mirror_shrink(&log->mirror.file, words);
		show_use(log, false);
	}
}

void mirror_file_empty(struct worker_log *log)
{
	struct wal_mirror *file = &log->mirror.file;
	if (file->map != NULL && ftruncate(file->fd, 0) == 0)
		*file = (struct wal_mirror){ .map = file->map, .fd = file->fd };
}

/* A disk that fails or hangs must not stop the reads that are queued behind a write. */
uint64_t mirror_file_reply_limit(const struct worker_log *log)
{
	const struct log_words *words = &log->w->page->log;
	return words->error != 0 || log->w->clock->is_wal_stalled ? UINT64_MAX
								  : wal_kept_lsn(words);
}

static int write_rescued(struct worker_log *log, const struct wal_rescued *rescued)
{
	const int fd = log_ask(log, LOG_GO_ON, rescued->number, NULL);
	if (fd < 0)
		return fd;
	const int err = wal_write_all(&wal_disk, fd, rescued->frames.data, rescued->frames.len,
				      rescued->offset);
	close(fd);
	return err;
}

int mirror_file_recover(struct worker_log *log, const struct wal_files *files,
			const struct wal_index *index)
{
	struct wal_rescued rescued = { 0 };
	const int fd = log_ask(log, LOG_MIRROR, 0, NULL);
	int err = fd < 0 ? fd : wal_mirror_read(fd, files, index, &rescued);
	if (fd >= 0)
		close(fd);
	if (err != 0)
		log_warn("cannot read " LOG_DIR "/shard-%u/" MIRROR_NAME ": %s; if the server was "
			 "killed, its last writes may be missing",
			 log->w->index, strerror(-err));
	err = rescued.frames.len > 0 ? write_rescued(log, &rescued) : 0;
	if (err == 0 && rescued.frames.len > 0)
		log_info("added %zu bytes from " LOG_DIR "/shard-%u/" MIRROR_NAME " to the WAL",
			 rescued.frames.len, log->w->index);
	buf_free(&rescued.frames);
	return err;
}
