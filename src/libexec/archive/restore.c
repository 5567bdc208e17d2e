/* From an archive to a server's directory: for each shard a checkpoint and the log behind it, cut
 * so that all shards are at one point in time. The files are those of any server; the next start
 * does the rest. They get their place when all of them are on the disk.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "archive-local.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/log/names.h"

enum { FILE_NUMBER = 1 };

struct job {
	struct place *place;
	const struct history *h;
	uint64_t time_ms;
	int dir_fd, new_dir;
	uint64_t bytes; /* fetched */
	struct restored log[BH_SHARDS_MAX];
};

static const char *show_time(uint64_t ms, char text[32])
{
	time_t s = (time_t)(ms / 1000);
	struct tm tm;

	gmtime_r(&s, &tm);
	strftime(text, 32, "%Y-%m-%dT%H:%M:%SZ", &tm);
	return text;
}

static _Noreturn void refused(const struct job *j, int err)
{
	if (j->new_dir >= 0)
		(void)log_remove_new_dir(j->dir_fd);
	fatal(err == -ENOENT ? EX_DATAERR : EX_UNAVAILABLE, "%s", place_why(j->place));
}

static _Noreturn void no_disk(const struct job *j, int err)
{
	(void)log_remove_new_dir(j->dir_fd);
	fatal(EX_CANTCREAT, "cannot write the restored files: %s", strerror(-err));
}

/* ---- what is wanted ------------------------------------------------------------------------- */

static _Noreturn void has_no_state(const struct manifest *m, uint64_t time_ms)
{
	char text[32];

	if (time_ms != UINT64_MAX && manifest_choose(m, UINT64_MAX))
		fatal(EX_DATAERR, "the archive does not reach back to %s",
		      show_time(time_ms, text));
	fatal(EX_DATAERR, "the archive has no complete restore point yet");
}

static void read_manifest(const struct job *j, struct manifest *m)
{
	char version[PLACE_VERSION_MAX];
	struct buf text = { 0 };
	int err = place_get(j->place, MANIFEST_NAME, &text, version);
	const char *why = err == 0 ? manifest_read(m, text.data, text.len) : NULL;

	if (err == -ENOENT)
		fatal(EX_NOINPUT, "there is no archive: %s", place_why(j->place));
	if (err != 0)
		refused(j, err);
	if (why)
		fatal(EX_DATAERR, "the archive's manifest is corrupt: %s", why);
	buf_free(&text);
}

static void choose(struct job *j, const struct manifest *m, uint64_t history)
{
	char wanted[32], reached[32];

	if (history > m->histories)
		fatal(EX_DATAERR, "the archive has no history %" PRIu64 ": --list shows them",
		      history);
	j->h = history == 0 ? manifest_choose(m, j->time_ms) : &m->history[history - 1];
	if (history != 0 && !history_has(j->h, j->time_ms))
		fatal(EX_DATAERR,
		      "history %" PRIu64 " has no restore point at that time: --list shows its "
		      "time range",
		      history);
	if (!j->h)
		has_no_state(m, j->time_ms);
	if (j->time_ms != UINT64_MAX && j->time_ms > j->h->reached_ms)
		fatal(EX_DATAERR,
		      "the archive does not reach %s yet, only %s; omit --to-time to restore "
		      "the latest state",
		      show_time(j->time_ms, wanted), show_time(j->h->reached_ms, reached));
}

void restore_list(struct place *place)
{
	struct job j = { .place = place, .new_dir = -1 };
	char begin[32], end[32];
	struct manifest m;

	read_manifest(&j, &m);
	printf("history  shards  from                  to\n");
	for (size_t i = 0; i < m.histories; i++) {
		const struct history *h = &m.history[i];
		uint64_t begin_ms = history_begin(h);
		/* Of a short one all is there before a whole second is. */
		uint64_t end_ms = h->reached_ms > begin_ms ? h->reached_ms : begin_ms;

		if (begin_ms == UINT64_MAX)
			printf("%7zu  %6u  no complete state yet\n", i + 1, h->shards);
		else
			printf("%7zu  %6u  %s  %s\n", i + 1, h->shards, show_time(begin_ms, begin),
			       show_time(end_ms, end));
	}
	place_close(place);
	manifest_fini(&m);
}

/* ---- files ---------------------------------------------------------------------------------- */

static int create(const struct job *j, unsigned shard, const char *suffix)
{
	char file[LOG_NAME_BYTES], name[2 * LOG_NAME_BYTES];
	int fd;

	log_file_name(file, FILE_NUMBER, suffix);
	snprintf(name, sizeof(name), "shard-%u/%s", shard, file);
	fd = openat(j->new_dir, name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0640);
	if (fd < 0)
		no_disk(j, -errno);
	return fd;
}

static void fetch_checkpoint(struct job *j, const struct archived_checkpoint *c)
{
	struct checkpoint_sum sum = { 0 };
	int fd = create(j, c->shard, CHECKPOINT_SUFFIX), err = 0;
	struct buf data = { 0 };
	uint64_t at = 0;

	for (uint64_t n = 0; at < c->bytes; n++) {
		char name[OBJECT_NAME_MAX];

		name_checkpoint(name, c, n);
		buf_clear(&data);
		err = place_get(j->place, name, &data, NULL);
		if (err != 0)
			refused(j, err);
		if (data.len == 0 || !checkpoint_sum_add(&sum, data.data, data.len)) {
			(void)log_remove_new_dir(j->dir_fd);
			fatal(EX_DATAERR,
			      "%s is corrupt: restore to an earlier time with --to-time", name);
		}
		err = io_write_all(fd, data.data, data.len);
		if (err != 0)
			no_disk(j, err);
		at += data.len;
	}
	j->bytes += at;
	buf_free(&data);
	if (fsync(fd) != 0)
		no_disk(j, -errno);
	close(fd);
}

/* Has the file a frame that is newer than what is wanted? Then the rest of the log is not. *from is
 * where to look, and moves. */
static bool is_enough(const struct job *j, const struct restored *log, uint64_t *from, uint64_t to)
{
	const struct wal_file file = { .fd = log->fd, .begin = log->begin };
	struct wal_reader r;
	struct wal_view v;
	bool is_newer = false;

	if (j->time_ms == UINT64_MAX || *from >= to)
		return false;
	wal_reader_init(&r, &wal_disk, &file, *from, to);
	while (!is_newer && wal_read_next(&r, &v) == WAL_FRAME)
		is_newer = frame_time_ms(&v) > j->time_ms;
	*from = r.lsn;
	wal_reader_fini(&r);
	return is_newer;
}

/* Appends what a session has copied, from `log->limit` on. True: that is enough. */
static bool fetch_session(struct job *j, struct restored *log, const struct archived_log *from,
			  uint64_t *looked)
{
	const struct wal_file file = { .begin = log->begin };
	struct buf data = { 0 };
	bool is_done = false;

	while (log->limit < from->to && !is_done) {
		char name[OBJECT_NAME_MAX];
		uint64_t bytes;
		int err;

		name_log(name, from->session, from->shard, log->limit);
		buf_clear(&data);
		err = place_get(j->place, name, &data, NULL);
		if (err != 0 || data.len == 0)
			refused(j, err);
		/* What was copied after the manifest does not count. */
		bytes = data.len < from->to - log->limit ? data.len : from->to - log->limit;
		err = wal_write_all(&wal_disk, log->fd, data.data, bytes,
				    wal_offset(&file, log->limit));
		if (err != 0)
			no_disk(j, err);
		log->limit += bytes;
		j->bytes += bytes;
		is_done = is_enough(j, log, looked, log->limit);
	}
	buf_free(&data);
	return is_done;
}

static void fetch_log(struct job *j, struct restored *log)
{
	uint64_t looked = log->base;
	bool is_done = false;

	for (size_t i = 0; i < j->h->logs && !is_done; i++) {
		const struct archived_log *from = &j->h->log[i];

		if (from->shard == log->shard && from->to > log->limit)
			is_done = fetch_session(j, log, from, &looked);
	}
}

static void fetch_shard(struct job *j, unsigned shard)
{
	const struct archived_checkpoint *c = history_checkpoint(j->h, shard, j->time_ms);
	struct restored *log = &j->log[shard];

	*log = (struct restored){ .shard = shard,
				  .shards = j->h->shards,
				  .fd = create(j, shard, LOG_SUFFIX) };
	if (c) {
		fetch_checkpoint(j, c);
		log->begin = log->limit = c->log_at;
		log->base = c->cut;
		log->operation = c->operation;
	}
	fetch_log(j, log);
	if (log->limit < log->base)
		log->limit = log->base; /* the checkpoint has all */
}

/* Everything in it is final: the others have it too. */
static void finish_log(const struct job *j, const struct restored *log)
{
	const struct wal_file file = { .fd = log->fd, .number = FILE_NUMBER, .begin = log->begin };
	char name[LOG_NAME_BYTES];
	int dir, err = 0;

	if (ftruncate(log->fd, wal_offset(&file, log->limit)) != 0)
		err = -errno;
	if (err == 0)
		err = wal_write_mark(&wal_disk, &file, log->limit);
	if (err == 0)
		err = wal_write_head(&wal_disk, &file, log->shard, log->shards);
	if (err == 0 && fsync(log->fd) != 0)
		err = -errno;
	close(log->fd);
	snprintf(name, sizeof(name), "shard-%u", log->shard);
	dir = openat(j->new_dir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (err == 0 && (dir < 0 || fsync(dir) != 0))
		err = -errno;
	if (dir >= 0)
		close(dir);
	if (err != 0)
		no_disk(j, err);
}

/* ---- all of it ------------------------------------------------------------------------------ */

static void open_dir(struct job *j, const char *dir)
{
	struct stat st;

	if (mkdir(dir, 0750) != 0 && errno != EEXIST)
		fatal(EX_CANTCREAT, "cannot create the directory %s: %m", dir);
	j->dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (j->dir_fd < 0)
		fatal(EX_CANTCREAT, "cannot open the directory %s: %m", dir);
	if (fstatat(j->dir_fd, LOG_DIR, &st, AT_SYMLINK_NOFOLLOW) == 0)
		fatal(EX_CANTCREAT,
		      "%s/" LOG_DIR " already exists: move it away, or choose another directory",
		      dir);
}

/* Keeps servers and other restores, which also use LOG_NEW_DIR, out until this process ends. */
static void lock_dir(const struct job *j, const char *dir)
{
	int fd = openat(j->dir_fd, SERVER_LOCK_NAME, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	struct stat st;

	if (fd >= 0 && fstat(j->dir_fd, &st) == 0)
		(void)!fchown(fd, st.st_uid, st.st_gid); /* root restores for the server's user */
	if (fd < 0 && errno == EEXIST)
		fd = openat(j->dir_fd, SERVER_LOCK_NAME, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
	if (fd < 0)
		fatal(EX_CANTCREAT, "cannot open %s/" SERVER_LOCK_NAME ": %m", dir);
	if (flock(fd, LOCK_EX | LOCK_NB) == 0)
		return;
	if (errno != EWOULDBLOCK)
		fatal(EX_OSERR, "cannot lock %s/" SERVER_LOCK_NAME ": %m", dir);
	fatal(EX_TEMPFAIL, "%s is in use by a server or another restore", dir);
}

void restore(struct place *place, const char *dir, uint64_t history, uint64_t time_ms)
{
	static struct job j;
	struct manifest m;
	char text[32];

	j = (struct job){ .place = place, .time_ms = time_ms, .new_dir = -1 };
	read_manifest(&j, &m);
	choose(&j, &m, history);
	open_dir(&j, dir);
	lock_dir(&j, dir);
	j.new_dir = log_make_new_dir(j.dir_fd, j.h->shards);
	if (j.new_dir < 0)
		no_disk(&j, j.new_dir);
	for (unsigned i = 0; i < j.h->shards; i++)
		fetch_shard(&j, i);
	restore_cut(j.log, j.h->shards, time_ms);
	for (unsigned i = 0; i < j.h->shards; i++)
		finish_log(&j, &j.log[i]);
	if (fsync(j.new_dir) != 0 || renameat(j.dir_fd, LOG_NEW_DIR, j.dir_fd, LOG_DIR) != 0 ||
	    fsync(j.dir_fd) != 0)
		no_disk(&j, -errno);
	printf("%s holds the data of %u shards as of %s: %" PRIu64 " bytes were fetched. Start a "
	       "server there.\n",
	       dir, j.h->shards,
	       show_time(time_ms < j.h->reached_ms ? time_ms : j.h->reached_ms, text), j.bytes);
	manifest_fini(&m);
}
