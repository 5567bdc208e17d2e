/*
 * A task is one piece of a checkpoint, or a shard's whole WAL: the name of a WAL object follows
 * from the size of the one before it. Each thread has its own connection and takes the next task.
 * Tasks write disjoint ranges of the files and of the progress record, so they need no lock.
 *
 * Data is synced before it is recorded as done, and checkpoints are verified at the end whichever
 * attempt fetched them. The first failure stops all threads.
 */
#include "archive-local.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"

enum {
	RETRY_FIRST_MS = 250,
	RETRY_MAX_MS = 16000,
	PAUSE_STEP_MS = 50,
	RECORD_EVERY_MS = 2000, /* a sync per WAL object would be slower than the download */
	PATH_BYTES = 2 * LOG_NAME_BYTES,
};

struct shard {
	const struct archived_checkpoint *checkpoint; /* NULL: the WAL starts with an empty shard */
	int checkpoint_fd;
	uint64_t pieces;
};

struct pool {
	struct download *d;
	struct shard shard[BH_SHARDS_MAX];
	int progress;
	atomic_uint_fast64_t next_task, fetched_bytes, reused_bytes;
	char why[PLACE_WHY_MAX + 64]; /* written by the thread that sets exit_code */
};

struct fetcher {
	struct pool *pool;
	struct place *place;
	struct buf data;
	pthread_t thread;
};

static atomic_int exit_code; /* of the first failure */

/* ---- failures ------------------------------------------------------------------------------- */

__attribute__((format(printf, 3, 4))) static bool fail(struct pool *pool, int code,
						       const char *format, ...)
{
	int none = 0;
	va_list ap;

	if (!atomic_compare_exchange_strong(&exit_code, &none, code))
		return false;
	va_start(ap, format);
	vsnprintf(pool->why, sizeof(pool->why), format, ap);
	va_end(ap);
	return false;
}

static bool check_disk(struct pool *pool, int err)
{
	return err == 0 ||
	       fail(pool, EX_CANTCREAT, "cannot write the restored files: %s", strerror(-err));
}

static bool corrupt(struct pool *pool, const char *name)
{
	return fail(pool, EX_DATAERR, "%s is corrupt: restore to an earlier time with --to-time",
		    name);
}

static void exit_if_failed(const struct pool *pool)
{
	if (exit_code == 0)
		return;
	if (exit_code == EX_DATAERR || pool->d->request->is_trial) {
		(void)log_remove_new_dir(pool->d->dir_fd);
		fatal(exit_code, "%s", pool->why);
	}
	fatal(exit_code, "%s; run the same command again to resume from %s/" LOG_NEW_DIR, pool->why,
	      pool->d->request->dir);
}

/* ---- one object ----------------------------------------------------------------------------- */

int download_object(struct place *p, const char *name, unsigned retries, struct buf *out)
{
	unsigned pause_ms = RETRY_FIRST_MS;

	for (;;) {
		int err = place_get(p, name, out, NULL);

		if (err == 0 || !place_is_failure_temporary(p) || retries-- == 0 || exit_code != 0)
			return err;
		log_warn("%s; retrying in %u ms", place_why(p), pause_ms);
		for (unsigned ms = 0; ms < pause_ms && exit_code == 0; ms += PAUSE_STEP_MS)
			usleep(PAUSE_STEP_MS * 1000);
		if (pause_ms < RETRY_MAX_MS)
			pause_ms *= 2;
	}
}

static bool fetch(struct fetcher *f, const char *name)
{
	struct pool *pool = f->pool;
	int err;

	if (exit_code != 0)
		return false;
	buf_clear(&f->data);
	err = download_object(f->place, name, pool->d->request->retries, &f->data);
	if (err != 0)
		return fail(pool, err == -ENOENT ? EX_DATAERR : EX_UNAVAILABLE, "%s",
			    place_why(f->place));
	pool->fetched_bytes += f->data.len;
	object_unpack(name, &f->data);
	return f->data.len > 0 || corrupt(pool, name);
}

/* ---- checkpoints ---------------------------------------------------------------------------- */

static size_t piece_bytes(const struct archived_checkpoint *c, uint64_t n)
{
	uint64_t left = c->bytes - n * PIECE_BYTES;

	return left < PIECE_BYTES ? (size_t)left : PIECE_BYTES;
}

static void fetch_piece(struct fetcher *f, unsigned shard, uint64_t n)
{
	struct pool *pool = f->pool;
	const struct shard *s = &pool->shard[shard];
	size_t bytes = piece_bytes(s->checkpoint, n);
	char name[OBJECT_NAME_MAX];
	int err;

	if (progress_has_piece(pool->progress, shard, n)) {
		pool->reused_bytes += bytes;
		return;
	}
	name_checkpoint(name, s->checkpoint, n);
	if (!fetch(f, name) || (f->data.len != bytes && !corrupt(pool, name)))
		return;
	err = wal_write_all(&wal_disk, s->checkpoint_fd, f->data.data, bytes,
			    (off_t)(n * PIECE_BYTES));
	if (err == 0 && fdatasync(s->checkpoint_fd) != 0)
		err = -errno;
	check_disk(pool, err != 0 ? err : progress_add_piece(pool->progress, shard, n));
}

static void verify_checkpoint(struct pool *pool, const struct shard *s)
{
	struct checkpoint_sum sum = { 0 };
	char *data = mem_alloc(PIECE_BYTES);

	for (uint64_t n = 0; n < s->pieces && exit_code == 0; n++) {
		size_t bytes = piece_bytes(s->checkpoint, n);
		ssize_t got = pread(s->checkpoint_fd, data, bytes, (off_t)(n * PIECE_BYTES));
		char name[OBJECT_NAME_MAX];

		if (!check_disk(pool, got < 0 ? -errno : 0))
			break;
		name_checkpoint(name, s->checkpoint, n);
		if ((size_t)got != bytes || !checkpoint_sum_add(&sum, data, bytes) ||
		    (n + 1 == s->pieces && !checkpoint_sum_is_whole(&sum)))
			corrupt(pool, name);
	}
	mem_free(data);
}

/* ---- WALs ----------------------------------------------------------------------------------- */

struct wal_task {
	struct restored *log;
	uint64_t scanned;         /* frames before this LSN are not newer than the wanted time */
	struct wal_progress done; /* the end of the last object that was taken whole */
	uint64_t recorded_ms;
};

static bool has_newer_frame(struct wal_task *t, uint64_t time_ms)
{
	const struct wal_file file = { .fd = t->log->fd, .begin = t->log->begin };
	struct wal_reader r;
	struct wal_view v;
	bool is_newer = false;

	if (time_ms == UINT64_MAX || t->scanned >= t->log->limit)
		return false;
	wal_reader_init(&r, &wal_disk, &file, t->scanned, t->log->limit);
	while (!is_newer && wal_read_next(&r, &v) == WAL_FRAME)
		is_newer = frame_time_ms(&v) > time_ms;
	t->scanned = r.lsn;
	wal_reader_fini(&r);
	return is_newer;
}

static bool record_wal(struct pool *pool, struct wal_task *t)
{
	t->recorded_ms = clock_mono_ms();
	if (fdatasync(t->log->fd) != 0)
		return check_disk(pool, -errno);
	return check_disk(pool, progress_set_wal(pool->progress, t->log->shard, &t->done));
}

static bool fetch_wal_object(struct fetcher *f, struct wal_task *t, const struct archived_log *from)
{
	struct restored *log = t->log;
	const struct wal_file file = { .begin = log->begin };
	uint64_t bytes = from->to - log->limit;
	char name[OBJECT_NAME_MAX];

	name_log(name, from->session, from->shard, log->limit);
	if (!fetch(f, name))
		return false;
	/* Data uploaded after the manifest is not part of the archive. */
	if (f->data.len < bytes)
		bytes = f->data.len;
	if (!check_disk(f->pool, wal_write_all(&wal_disk, log->fd, f->data.data, bytes,
					       wal_offset(&file, log->limit))))
		return false;
	log->limit += bytes;
	if (bytes == f->data.len) {
		t->done.lsn = log->limit;
		memcpy(t->done.session, from->session, SESSION_BYTES);
	}
	return clock_mono_ms() - t->recorded_ms < RECORD_EVERY_MS || record_wal(f->pool, t);
}

static void fetch_wal(struct fetcher *f, unsigned shard)
{
	struct download *d = f->pool->d;
	struct restored *log = &d->log[shard];
	struct wal_task t = { .log = log, .scanned = log->base, .recorded_ms = clock_mono_ms() };
	bool is_wanted = !has_newer_frame(&t, d->request->time_ms);

	for (size_t i = 0; i < d->history->logs; i++) {
		const struct archived_log *from = &d->history->log[i];

		while (is_wanted && from->shard == shard && log->limit < from->to)
			is_wanted = fetch_wal_object(f, &t, from) &&
				    !has_newer_frame(&t, d->request->time_ms);
	}
	if (t.done.lsn != 0)
		record_wal(f->pool, &t);
	if (log->limit < log->base)
		log->limit = log->base; /* the checkpoint has everything */
}

/* ---- threads -------------------------------------------------------------------------------- */

/* WALs come first, because they cannot be split. False if there is no such task. */
static bool run_task(struct fetcher *f, uint64_t task)
{
	unsigned shards = f->pool->d->history->shards;

	if (task < shards) {
		fetch_wal(f, (unsigned)task);
		return true;
	}
	task -= shards;
	for (unsigned i = 0; i < shards; i++) {
		if (task < f->pool->shard[i].pieces) {
			fetch_piece(f, i, task);
			return true;
		}
		task -= f->pool->shard[i].pieces;
	}
	return false;
}

static void *run_fetcher(void *arg)
{
	struct fetcher *f = arg;

	while (exit_code == 0 && run_task(f, f->pool->next_task++))
		;
	return NULL;
}

static void run_fetchers(struct pool *pool, struct place *first)
{
	unsigned jobs = pool->d->request->jobs, started = 1;
	struct fetcher *f = mem_calloc(jobs, sizeof(*f));

	for (unsigned i = 0; i < jobs; i++)
		f[i] = (struct fetcher){ .pool = pool, .place = i ? place_clone(first) : first };
	/* If threads cannot be had, fewer do the work. */
	while (started < jobs &&
	       pthread_create(&f[started].thread, NULL, run_fetcher, &f[started]) == 0)
		started++;
	run_fetcher(&f[0]);
	for (unsigned i = 1; i < jobs; i++) {
		if (i < started)
			pthread_join(f[i].thread, NULL);
		place_close(f[i].place);
		buf_free(&f[i].data);
	}
	buf_free(&f[0].data);
	mem_free(f);
}

/* ---- files ---------------------------------------------------------------------------------- */

static const char *path_of(char path[PATH_BYTES], unsigned shard, const char *suffix)
{
	char file[LOG_NAME_BYTES];

	log_file_name(file, RESTORED_FILE_NUMBER, suffix);
	snprintf(path, PATH_BYTES, "shard-%u/%s", shard, file);
	return path;
}

static bool open_files(struct pool *pool, unsigned shard, int flags)
{
	struct download *d = pool->d;
	struct shard *s = &pool->shard[shard];
	char path[PATH_BYTES];

	flags |= O_RDWR | O_CLOEXEC | O_NOFOLLOW;
	d->log[shard].fd = openat(d->new_dir, path_of(path, shard, LOG_SUFFIX), flags, 0640);
	if (d->log[shard].fd < 0 || !s->checkpoint)
		return d->log[shard].fd >= 0;
	s->checkpoint_fd = openat(d->new_dir, path_of(path, shard, CHECKPOINT_SUFFIX), flags, 0640);
	if (s->checkpoint_fd < 0)
		close(d->log[shard].fd);
	return s->checkpoint_fd >= 0;
}

static int start_over(struct pool *pool, unsigned shard)
{
	const struct download *d = pool->d;
	char path[PATH_BYTES];
	int err = progress_reset(pool->progress, shard, pool->shard[shard].checkpoint);

	if (err != 0)
		return err;
	(void)unlinkat(d->new_dir, path_of(path, shard, LOG_SUFFIX), 0);
	(void)unlinkat(d->new_dir, path_of(path, shard, CHECKPOINT_SUFFIX), 0);
	return open_files(pool, shard, O_CREAT | O_EXCL) ? 0 : -errno;
}

static int open_shard(struct pool *pool, unsigned shard)
{
	struct download *d = pool->d;
	const struct archived_checkpoint *c = dropped_choose_checkpoint(d, shard);
	struct restored *log = &d->log[shard];
	uint64_t lsn;

	*log = (struct restored){ .shard = shard, .shards = d->history->shards };
	pool->shard[shard].checkpoint = c;
	if (c) {
		pool->shard[shard].pieces = (c->bytes + PIECE_BYTES - 1) / PIECE_BYTES;
		log->begin = log->limit = c->log_at;
		log->base = c->cut;
		log->operation = c->operation;
	}
	if (!progress_can_resume(pool->progress, d->history, shard, c, &lsn) ||
	    !open_files(pool, shard, 0))
		return start_over(pool, shard);
	if (lsn > log->limit) {
		pool->reused_bytes += lsn - log->limit;
		log->limit = lsn;
	}
	return 0;
}

void download_run(struct download *d)
{
	struct pool pool = { .d = d };
	unsigned shards = d->history->shards;
	int err = progress_open(d->dir_fd, shards, &d->new_dir, &pool.progress);

	for (unsigned i = 0; i < shards && err == 0; i++)
		err = open_shard(&pool, i);
	if (check_disk(&pool, err))
		run_fetchers(&pool, d->request->place);
	for (unsigned i = 0; i < shards && exit_code == 0; i++) {
		if (pool.shard[i].checkpoint) {
			verify_checkpoint(&pool, &pool.shard[i]);
			close(pool.shard[i].checkpoint_fd);
		}
	}
	if (exit_code == 0)
		check_disk(&pool, progress_remove(d->new_dir, pool.progress));
	exit_if_failed(&pool);
	d->fetched_bytes = pool.fetched_bytes;
	d->reused_bytes = pool.reused_bytes;
}
