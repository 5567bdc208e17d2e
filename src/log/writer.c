/* From the log buffer to the files; see the header. */
#include "bulkhead/log/writer.h"

#include <errno.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/log/buffer.h"
#include "bulkhead/log/reader.h"

enum { FILL_CHUNK = 64 << 10 };

static uint64_t written(const struct wal_writer *w)
{
	return atomic_load_explicit(&w->page->log.written, memory_order_relaxed);
}

static uint64_t synced(const struct wal_writer *w)
{
	return atomic_load_explicit(&w->page->log.synced, memory_order_relaxed);
}

static int note(struct wal_writer *w, int err)
{
	struct log_words *log = &w->page->log;
	log->failures += err != 0;
	atomic_store_explicit(&log->error, (uint32_t)-err, memory_order_release);
	return err;
}

static void set_doubtful(struct wal_writer *w, uint32_t is_doubtful)
{
	atomic_store_explicit(&w->page->log.is_doubtful, is_doubtful, memory_order_release);
}

static int sync_file(struct wal_writer *w)
{
	set_doubtful(w, 1);
	if (!FAULT_BREAKS("log.sync") && w->io->sync(w->file.fd) != 0)
		return -errno;
	set_doubtful(w, 0);
	return 0;
}

static void set_file(struct wal_writer *w, const struct wal_file *file)
{
	w->file = *file;
	w->filled = 0;
	w->is_full = false;
	atomic_store_explicit(&w->page->log.file, file->fd >= 0 ? file->number : 0,
			      memory_order_release);
}

void wal_begin(struct wal_writer *w, const struct wal_file *file, const struct wal_end *end)
{
	struct log_words *log = &w->page->log;
	uint64_t stable = end->stable < end->lsn ? end->stable : end->lsn;
	set_file(w, file);
	w->is_spoiled = file->fd >= 0;
	log->end = log->written = end->lsn;
	log->stable = stable;
	log->synced = stable < file->begin ? file->begin : stable;
	if (file->fd < 0)
		log->synced = end->lsn;
	if (FAULT_BREAKS("log.complete"))
		log->stable = log->synced;
	log->long_begin = log->long_end = 0;
	log->mirrored = end->lsn;
	log->mirrored_key = end->key;
	log->salt = 0; /* the LSNs from here on may have had other frames */
	log->part_head = log->part_tail = 0;
	log->others_error = 0;
	log->last_key = log->part_key = end->key;
	log->part_shards = 0;
	for (unsigned s = 0; s < w->shards; s++)
		log->wanted[s] = 0;
	log->released_key = 0;
	log->released = end->lsn;
	log->urgent = 0;
	log->disk_key = log->written_key = 0;
	wal_hand_over(log, end->lsn, end->key);
}

int wal_resume_newest(struct wal_writer *w, const struct wal_files *files)
{
	for (uint64_t number = files->last; number >= files->first && number > 0; number--) {
		struct wal_file f = { .number = number, .fd = files->open(files->arg, number) };
		enum wal_head_state state;
		uint32_t shards;
		uint64_t stable;
		if (f.fd < 0)
			return f.fd;
		int err = wal_read_head(w->io, &f, w->shard, &state, &shards, &stable);
		if (err == 0 && state == WAL_HEAD_GOOD) {
			set_file(w, &f);
			w->is_spoiled = atomic_load_explicit(&w->page->log.is_doubtful,
							     memory_order_relaxed) != 0;
			return 0;
		}
		w->io->close(f.fd);
		if (err != 0)
			return err; /* it may be the newest, so no older one will do */
	}
	return -ENODATA;
}

/* ---- the salt (log/mirror.h) ---- */

static uint32_t salt(const struct wal_writer *w)
{
	return atomic_load_explicit(&w->page->log.salt, memory_order_relaxed);
}

/* Publishes a new salt only once the current file has it, so that recovery will find it. */
static int add_salt(struct wal_writer *w)
{
	struct log_words *log = &w->page->log;
	uint32_t drawn = 0;
	while (drawn == 0)
		rand_bytes(&drawn, sizeof(drawn));
	const int err = wal_write_mark(w->io, &w->file, log->stable, drawn);
	if (err == 0)
		atomic_store_explicit(&log->salt, drawn, memory_order_release);
	return err;
}

/* ---- the next file ---- */

/* The frames between the last good sync and the end of what was written; they are still in the
 * kernel's memory, and if not, their checksums tell. */
static int copy_unsynced(struct wal_writer *w, const struct wal_file *to)
{
	struct wal_reader r;
	int err = 0;
	wal_reader_init(&r, w->io, &w->file, synced(w), written(w));
	while (err == 0 && r.lsn < r.limit)
		err = wal_copy_next(&r, to);
	wal_reader_fini(&r);
	return err;
}

/* Its head comes last: with it the file counts. */
static int fill_next(struct wal_writer *w, const struct wal_file *next)
{
	uint64_t stable = atomic_load_explicit(&w->page->log.stable, memory_order_acquire);
	int err = w->file.fd >= 0 ? copy_unsynced(w, next) : 0;
	if (err == 0)
		err = wal_write_mark(w->io, next, stable, salt(w));
	if (err == 0 && !FAULT_BREAKS("cut.complete"))
		err = wal_write_complete(w->io, next, &w->page->log.verdict.cut);
	if (err == 0)
		err = wal_write_rule(w->io, next);
	if (err == 0 && w->io->sync(next->fd) != 0)
		err = -errno;
	if (err == 0) {
		/* From here on the next file may count, whatever fails. */
		w->is_spoiled = true;
		set_doubtful(w, 1);
		err = wal_write_head(w->io, next, w->shard, w->shards);
	}
	if (err == 0 && w->io->sync(next->fd) != 0)
		err = -errno;
	if (err == 0 && !FAULT_BREAKS("log.directory") && w->io->sync_directory(w->dir_fd) != 0)
		err = -errno;
	return err;
}

static int begin_next(struct wal_writer *w)
{
	struct wal_file next = w->spare;
	next.begin = w->file.fd >= 0 ? synced(w) : written(w);
	int err = fill_next(w, &next);
	if (err != 0) {
		/* What failed once is not asked again. So the file is made like a new one: another
		 * for each attempt would fill the directory while the disk refuses. */
		if (w->io->truncate(next.fd, 0) != 0) {
			w->io->close(next.fd);
			w->spare.fd = -1;
		}
		return err;
	}
	if (w->file.fd >= 0)
		w->io->close(w->file.fd);
	set_file(w, &next);
	w->spare.fd = -1;
	w->is_spoiled = false;
	set_doubtful(w, 0);
	atomic_store_explicit(&w->page->log.synced, written(w), memory_order_release);
	return 0;
}

/* Is there a file to write to? */
static int have_file(struct wal_writer *w)
{
	int err = 0;
	if (w->file.fd < 0 || w->is_spoiled)
		err = w->spare.fd >= 0 ? begin_next(w) : -EAGAIN;
	return err == 0 && salt(w) == 0 ? add_salt(w) : err;
}

/* ---- writing ---- */

/* A disk without room for the zeros may still have some for frames, and if it fails, the sync
 * tells. */
static void fill_ahead(struct wal_writer *w)
{
	static const uint8_t zeros[FILL_CHUNK];
	off_t at = wal_offset(&w->file, written(w));
	if (w->fill_bytes == 0 || at < w->filled)
		return;
	w->filled = at + (off_t)w->fill_bytes;
	while (at < w->filled) {
		uint64_t left = (uint64_t)(w->filled - at);
		uint64_t n = left < sizeof(zeros) ? left : sizeof(zeros);
		if (wal_write_all(w->io, w->file.fd, zeros, n, at) != 0)
			return;
		at += (off_t)n;
	}
}

/* Without room nothing is lost: the same bytes are written to the same place later. */
static int fail(struct wal_writer *w, int err)
{
	if (err == -EAGAIN)
		return err; /* the next file, or the spill file, is on its way */
	if (err != -ENOSPC && err != -EDQUOT)
		w->is_spoiled = true;
	return note(w, err);
}

int wal_write(struct wal_writer *w, uint64_t to)
{
	uint64_t at = written(w);
	if (at == to && !w->is_spoiled && (salt(w) != 0 || w->file.fd < 0))
		return 0;
	int err = have_file(w);
	while (err == 0 && at < to) {
		const void *from;
		uint64_t n = wal_piece(w->page, w->spill, at, to, &from);
		err = n > 0 ? wal_write_all(w->io, w->file.fd, from, n, wal_offset(&w->file, at))
			    : -EAGAIN;
		if (err != 0)
			break;
		at += n;
		/* The worker may use the place again from here on. */
		atomic_store_explicit(&w->page->log.written, at, memory_order_release);
	}
	if (err == 0)
		fill_ahead(w);
	return err == 0 ? note(w, 0) : fail(w, err);
}

int wal_write_committed(struct wal_writer *w)
{
	struct log_words *log = &w->page->log;
	uint64_t key = atomic_load_explicit(&log->committed_key, memory_order_acquire);
	int err = wal_write(w, atomic_load_explicit(&log->committed, memory_order_acquire));
	if (err == 0)
		atomic_store_explicit(&log->written_key, key, memory_order_release);
	return err;
}

static int sync_written(struct wal_writer *w)
{
	uint64_t to = written(w);
	if (to == synced(w) && !w->is_spoiled && !w->is_full && w->file.fd >= 0)
		return 0;
	int err = have_file(w);
	if (err != 0)
		return fail(w, err);
	err = sync_file(w);
	if (err != 0) {
		w->is_spoiled = !FAULT_BREAKS("log.failed_sync");
		return note(w, err);
	}
	w->page->log.syncs++;
	atomic_store_explicit(&w->page->log.synced, to, memory_order_release);
	bool is_full = w->is_full && to > w->file.begin;
	w->is_full = is_full;
	if ((is_full || to - w->file.begin >= w->segment_bytes) && w->spare.fd >= 0) {
		err = begin_next(w); /* or later: the file takes more, if it still counts */
		if (err != 0 && w->is_spoiled)
			return fail(w, err);
	}
	return note(w, 0);
}

int wal_sync(struct wal_writer *w)
{
	struct log_words *log = &w->page->log;
	int err = sync_written(w);
	if (err == 0)
		atomic_store_explicit(&log->disk_key, log->written_key, memory_order_release);
	return err;
}

int wal_mark(struct wal_writer *w, uint64_t stable)
{
	if (w->file.fd < 0 || w->is_spoiled || stable == w->marked)
		return 0;
	int err = wal_write_mark(w->io, &w->file, stable, salt(w));
	if (err == 0)
		err = sync_file(w);
	if (err != 0)
		return fail(w, err);
	w->marked = stable;
	return note(w, 0);
}
