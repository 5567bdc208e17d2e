/* From an archive to a server's directory: for each shard a checkpoint and the log behind it, cut
 * so that all shards are at one point in time. The files are those of any server; the next start
 * does the rest. They get their place when all of them are on the disk.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/service.h"
#include "bulkhead/ipc/staged_restore.h"
#include "bulkhead/log/names.h"
#include "bulkhead/log/recovery.h"
#include "bulkhead/mesh/table.h"
#include "archive-local.h"

static const char *show_time(uint64_t ms, char text[32])
{
	time_t s = (time_t)(ms / 1000);
	struct tm tm;

	gmtime_r(&s, &tm);
	strftime(text, 32, "%Y-%m-%dT%H:%M:%SZ", &tm);
	return text;
}

static _Noreturn void no_disk(const struct download *j, int err)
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

static void read_manifest(const struct restore_request *r, struct manifest *m)
{
	struct buf text = { 0 };
	int err = download_object(r->place, MANIFEST_NAME, r->retries, &text);
	const char *why = err == 0 ? manifest_read(m, text.data, text.len) : NULL;

	if (err == -ENOENT)
		fatal(EX_NOINPUT, "there is no archive: %s", place_why(r->place));
	if (err != 0)
		fatal(EX_UNAVAILABLE, "%s", place_why(r->place));
	if (why)
		fatal(EX_DATAERR, "the archive's manifest %s", why);
	buf_free(&text);
}

/* Of a short history all is there before a whole second is. */
static uint64_t end_of(const struct history *h)
{
	const uint64_t begin_ms = history_begin(h);

	return h->reached_ms > begin_ms ? h->reached_ms : begin_ms;
}

/* Fails for a time after the end of `h`. Waiting helps only if no later history has begun since. */
static _Noreturn void ends_earlier(const struct manifest *m, const struct history *h,
				   uint64_t time_ms)
{
	char wanted[32], reached[32], next[32];
	uint64_t next_ms = UINT64_MAX;
	bool is_gap = false;

	show_time(time_ms, wanted);
	show_time(end_of(h), reached);
	for (const struct history *later = h + 1; later < m->history + m->histories; later++) {
		const uint64_t begin_ms = history_begin(later);

		if (begin_ms <= time_ms && time_ms <= end_of(later))
			fatal(EX_DATAERR, "that history ends at %s, but history %td has %s",
			      reached, later - m->history + 1, wanted);
		if (begin_ms > time_ms && begin_ms < next_ms)
			next_ms = begin_ms;
		is_gap |= later->begun_ms > time_ms;
	}
	if (is_gap || next_ms != UINT64_MAX)
		fatal(EX_DATAERR,
		      "%s is in a gap between two histories, and cannot be restored; the "
		      "nearest restorable times are %s and %s",
		      wanted, reached,
		      next_ms != UINT64_MAX
			      ? show_time(next_ms, next)
			      : "the start of the next history, once --list shows it");
	fatal(EX_DATAERR,
	      "the archive does not reach %s yet: it ends within the second %s; if the server is "
	      "running, try again after archive-interval",
	      wanted, reached);
}

/* A server may have ended before it had uploaded the first checkpoints of a new timeline. */
static void warn_of_newer(const struct manifest *m, const struct history *chosen)
{
	const struct history *last = &m->history[m->histories - 1];

	if (last->begun_ms >= chosen->reached_ms && !history_has(last, UINT64_MAX))
		log_warn("history %zu is newer but has no restore point, so its writes are missing",
			 m->histories);
}

static bool has_write_before(const struct restore_request *r, const struct archived_log *log,
			     uint64_t time_ms)
{
	char name[OBJECT_NAME_MAX];
	struct buf data = { 0 };
	struct wal_view frame;
	bool has_write = false, is_membership = false;

	name_log(name, log->session, log->shard, 0);
	if (download_object(r->place, name, r->retries, &data) != 0)
		fatal(EX_UNAVAILABLE, "%s", place_why(r->place));
	object_unpack(name, &data);
	for (uint64_t at = 0; !has_write && at < data.len &&
			      wal_frame_read(data.data + at, data.len - at, at, &frame);
	     at += frame.bytes) {
		const uint64_t written_ms = restore_inspect_frame(&frame, &is_membership);

		has_write = written_ms != 0 && written_ms <= time_ms;
	}
	buf_free(&data);
	return has_write;
}

/* If `chosen` was begun by a server without data, returns the latest earlier history that could
 * serve the request too. Otherwise returns NULL.
 *
 * After the loss of a disk, the replacement server often starts before anyone has restored it. It
 * begins a new history, which is then the latest, although all data is in the one before.
 *
 * Such a history has no checkpoint at its beginning. Neither has that of a small dataset that was
 * restored, or copied from a member's peers. But their logs begin with writes from the time of the
 * earlier history, and the log of a server that started empty does not. */
static const struct history *find_hidden(const struct restore_request *request,
					 const struct manifest *m, const struct history *chosen)
{
	const struct manifest before = { m->history, (size_t)(chosen - m->history) };
	const struct history *earlier = manifest_choose(&before, request->time_ms);

	if (!earlier || (request->time_ms != UINT64_MAX && earlier->reached_ms < request->time_ms))
		return NULL;
	for (unsigned i = 0; i < chosen->shards; i++) {
		if (!chosen->begins_empty[i])
			return NULL;
	}
	for (const struct archived_log *log = chosen->log; log < chosen->log + chosen->logs;
	     log++) {
		if (log->from == 0 && log->to > 0 &&
		    has_write_before(request, log, MIN(earlier->reached_ms, chosen->begun_ms)))
			return NULL;
	}
	return earlier;
}

/* verify-backup only warns, because it tests the backup of the server that is running now. */
static void refuse_empty_start(const struct download *j, const struct manifest *m)
{
	const struct history *hidden = find_hidden(j->request, m, j->history);
	char why[256], begun[32], end[32];

	if (!hidden)
		return;
	snprintf(why, sizeof(why),
		 "history %td was begun at %s by a server without data, so it lacks what history "
		 "%td had until %s; choose one with --history N",
		 j->history - m->history + 1, show_time(j->history->begun_ms, begun),
		 hidden - m->history + 1, show_time(end_of(hidden), end));
	if (!j->request->is_trial)
		fatal(EX_DATAERR, "%s", why);
	log_warn("%s", why);
}

static void choose(struct download *j, const struct manifest *m)
{
	uint64_t history = j->request->history, time_ms = j->request->time_ms;
	char wanted[32];

	if (history > m->histories)
		fatal(EX_DATAERR, "the archive has no history %" PRIu64 ": --list shows them",
		      history);
	j->history = history == 0 ? manifest_choose(m, time_ms) : &m->history[history - 1];
	if (history != 0 && !history_has(j->history, time_ms))
		fatal(EX_DATAERR,
		      "history %" PRIu64 " has no restore point at that time: --list shows its "
		      "time range",
		      history);
	if (!j->history)
		has_no_state(m, time_ms);
	if (history == 0 && time_ms == UINT64_MAX)
		warn_of_newer(m, j->history);
	if (time_ms != UINT64_MAX && j->request->earliest_ms > end_of(j->history))
		ends_earlier(m, j->history, time_ms);
	if (history == 0)
		refuse_empty_start(j, m);
	if (time_ms != UINT64_MAX && time_ms > j->history->reached_ms)
		log_warn("the archive ends within the second %s, so writes of that second may be "
			 "missing",
			 show_time(time_ms, wanted));
	j->absence = history_absence(j->history, MIN(time_ms, j->history->reached_ms));
}

static void warn_of_absence(const struct download *j)
{
	const struct absence *a = j->absence;
	char text[32];

	if (a)
		log_warn("node %u was down, cut off or behind at that time, so its archive may "
			 "lack the cluster's writes%s%s",
			 j->history->node_id, a->from_ms != 0 ? " after " : "",
			 a->from_ms != 0 ? show_time(a->from_ms, text) : "");
}

/* The members' own archives together have all that the cluster had. One can replace another only
 * if it has all of that alone. Returns the only node that may use this one, or 0 for any. */
static unsigned check_substitute(const struct download *j)
{
	const struct history *h = j->history;

	if (j->request->accepts_loss || (!h->is_partial && !j->absence))
		return 0;
	const unsigned node_id = stage_node_id(j->request);

	if (node_id != 0 && node_id != h->node_id)
		fatal(EX_DATAERR,
		      "this is node %u, and the archive of node %u %s. " RESTORE_SUBSTITUTE_ADVICE,
		      node_id, h->node_id,
		      h->is_partial ? "has only that node's partitions" : "may be out of date");
	if (node_id == 0)
		log_warn("this archive has only a part of the cluster's data, so only "
			 "node %u will start with it",
			 h->node_id);
	return h->node_id;
}

void restore_list(const struct restore_request *request)
{
	char begin[32], end[32];
	struct manifest m;

	read_manifest(request, &m);
	printf("history  shards  from                  to\n");
	for (size_t i = 0; i < m.histories; i++) {
		const struct history *h = &m.history[i];
		uint64_t begin_ms = history_begin(h);

		if (begin_ms == UINT64_MAX)
			printf("%7zu  %6u  no complete state yet\n", i + 1, h->shards);
		else
			printf("%7zu  %6u  %s  %s\n", i + 1, h->shards, show_time(begin_ms, begin),
			       show_time(end_of(h), end));
	}
	place_close(request->place);
	manifest_fini(&m);
}

/* ---- files ---------------------------------------------------------------------------------- */

/* A server cannot use files that only root may write. */
static int give_away(const struct download *j, int dir, const char *name)
{
	struct stat owner;

	if (geteuid() != 0)
		return 0;
	if (fstat(j->dir_fd, &owner) != 0 ||
	    fchownat(dir, name, owner.st_uid, owner.st_gid, AT_SYMLINK_NOFOLLOW) != 0)
		return -errno;
	return 0;
}

static int give_shard_away(const struct download *j, int dir)
{
	char name[LOG_NAME_BYTES];
	int err;

	log_file_name(name, RESTORED_FILE_NUMBER, CHECKPOINT_SUFFIX);
	err = give_away(j, dir, name);
	log_file_name(name, RESTORED_FILE_NUMBER, LOG_SUFFIX);
	if (err == 0 || err == -ENOENT)
		err = give_away(j, dir, name);
	return err != 0 ? err : give_away(j, dir, ".");
}

/* Everything in it is final: the others have it too. */
static void finish_log(const struct download *j, const struct restored *log)
{
	const struct wal_file file = { .fd = log->fd,
				       .number = RESTORED_FILE_NUMBER,
				       .begin = log->begin };
	char name[LOG_NAME_BYTES];
	int dir, err = 0;

	if (ftruncate(log->fd, wal_offset(&file, log->limit)) != 0)
		err = -errno;
	if (err == 0)
		err = wal_write_mark(&wal_disk, &file, log->limit, 0);
	if (err == 0)
		err = wal_write_rule(&wal_disk, &file);
	if (err == 0)
		err = wal_write_head(&wal_disk, &file, log->shard, log->shards);
	err = io_sync_and_close(log->fd, err);
	snprintf(name, sizeof(name), "shard-%u", log->shard);
	dir = openat(j->new_dir, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
	if (err == 0)
		err = dir < 0 ? -errno : give_shard_away(j, dir);
	if (err == 0 && fsync(dir) != 0)
		err = -errno;
	if (dir >= 0)
		close(dir);
	if (err != 0)
		no_disk(j, err);
}

static bool is_of_member(const struct download *j)
{
	char file[LOG_NAME_BYTES], name[2 * LOG_NAME_BYTES];
	bool is_member = false;

	log_file_name(file, RESTORED_FILE_NUMBER, CHECKPOINT_SUFFIX);
	for (unsigned i = 0; i < j->history->shards && !is_member; i++) {
		snprintf(name, sizeof(name), "shard-%u/%s", i, file);
		const int fd = log_open_name(j->new_dir, name, O_RDONLY);

		is_member = j->log[i].is_of_member || (fd >= 0 && checkpoint_is_of_member(fd));
		if (fd >= 0)
			close(fd);
	}
	return is_member;
}

/* In a member's own directory, a missing node-id remains an error. */
static void mark_detached(const struct download *j)
{
	if (j->request->is_staged || faccessat(j->dir_fd, MEMBER_FILE_NAME, F_OK, 0) == 0 ||
	    !is_of_member(j))
		return;
	const int fd = log_open_name(j->new_dir, WAL_DETACHED_NAME, O_WRONLY | O_CREAT);

	if (fd < 0)
		no_disk(j, fd);
	close(fd);
	(void)give_away(j, j->new_dir, WAL_DETACHED_NAME);
}

/* ---- all of it ------------------------------------------------------------------------------ */

static void open_dir(struct download *j, const char *dir)
{
	const struct passwd *service = geteuid() == 0 ? getpwnam(SERVICE_USER) : NULL;
	const bool is_new = mkdir(dir, 0750) == 0;

	if (!is_new && errno != EEXIST)
		fatal(EX_CANTCREAT, "cannot create the directory %s: %m", dir);
	j->dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (j->dir_fd < 0)
		fatal(EX_CANTCREAT, "cannot open the directory %s: %m", dir);
	if (is_new && service && fchown(j->dir_fd, service->pw_uid, service->pw_gid) != 0)
		fatal(EX_CANTCREAT, "cannot give %s to the user " SERVICE_USER ": %m", dir);
}

static void refuse_existing_wal(const struct download *j, const char *dir)
{
	struct stat st;

	if (fstatat(j->dir_fd, LOG_DIR, &st, AT_SYMLINK_NOFOLLOW) == 0)
		fatal(EX_CANTCREAT,
		      "%s/" LOG_DIR " already exists: move it away, or choose another directory",
		      dir);
}

/* Keeps servers and other restores, which also use LOG_NEW_DIR, out until this process ends. */
static void lock_dir(const struct download *j, const char *dir)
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

static void report(const struct download *j)
{
	const struct restore_request *r = j->request;
	const uint64_t end_ms = end_of(j->history);
	const bool is_final = !r->is_trial && !r->is_staged;
	char text[32];

	printf("%s holds the data of %u shards as of %s%s: %" PRIu64 " bytes were fetched.%s\n",
	       is_final ? r->dir : "The archive", j->history->shards,
	       show_time(r->time_ms < end_ms ? r->time_ms : end_ms, text),
	       j->absence ? " or earlier" : "", j->fetched_bytes,
	       is_final ? " Start a server there." : "");
	if (r->is_trial && j->history->is_partial)
		printf("It has only the partitions of node %u; the other members' archives have "
		       "the rest.\n",
		       j->history->node_id);
	if (j->reused_bytes > 0)
		printf("Resumed: %" PRIu64 " bytes were kept from an earlier attempt.\n",
		       j->reused_bytes);
}

static void refuse_dropped(const struct download *j)
{
	const uint64_t since_ms = j->request->accepts_loss ? 0 : dropped_since_ms(j);
	char text[32];

	if (since_ms == 0)
		return;
	(void)log_remove_new_dir(j->dir_fd);
	fatal(EX_DATAERR,
	      "the archive lacks data at that time: node %u began to replace a partition at %s, "
	      "and had not finished. Use --to-time %" PRIu64 ", or another member's archive; "
	      "--accept-data-loss restores the rest",
	      j->history->node_id, show_time(since_ms, text), since_ms - 1);
}

/* Creates LOG_DIR in j->dir_fd. */
static void fetch(struct download *j)
{
	int err;

	colocate_use(j->history->colocate);
	download_run(j);
	restore_cut(j->log, j->history->shards, j->request->time_ms);
	refuse_dropped(j);
	if (j->history->node_id != 0)
		users_restore(j->request, MIN(j->request->time_ms, end_of(j->history)));
	for (unsigned i = 0; i < j->history->shards; i++)
		finish_log(j, &j->log[i]);
	mark_detached(j);
	err = give_away(j, j->new_dir, ".");
	if (err != 0)
		no_disk(j, err);
	if (fsync(j->new_dir) != 0 || renameat(j->dir_fd, LOG_NEW_DIR, j->dir_fd, LOG_DIR) != 0 ||
	    fsync(j->dir_fd) != 0)
		no_disk(j, -errno);
	report(j);
}

static void stage(struct download *j)
{
	const int data_dir = j->dir_fd;
	const unsigned only_node_id = j->history ? check_substitute(j) : 0;

	j->dir_fd = stage_open(j->request, data_dir);
	if (j->history)
		fetch(j);
	else
		log_warn("this node gets only what the other members restore: keys and "
			 "writes that their archives lack will be missing");
	stage_commit(j->request, data_dir, j->dir_fd, only_node_id);
}

void restore(const struct restore_request *request)
{
	static struct download j;
	struct manifest m = { 0 };

	j = (struct download){ .request = request };
	if (!request->is_staged || request->place) {
		read_manifest(request, &m);
		choose(&j, &m);
		warn_of_absence(&j);
	}
	open_dir(&j, request->dir);
	if (request->is_staged) {
		stage(&j);
	} else {
		refuse_existing_wal(&j, request->dir);
		lock_dir(&j, request->dir);
		fetch(&j);
	}
	manifest_fini(&m);
}
