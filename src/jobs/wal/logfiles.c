/*
 * The directories and names of the logs' files, and of checkpoints.
 *
 * A worker can have the files of its own shard only, cannot choose a name, and can have a file
 * removed only if a checkpoint covers it, which its name says. What it holds a descriptor of it may
 * write as it likes: it is the shard's data, which the worker owns anyway.
 *
 * The descriptor of the directory carries a lock, which ends with the worker that got it. So no log
 * is read while a worker that outlived its supervisor still writes its end.
 *
 * Numbers have no gaps. The last one is found by looking, for what another process, or an earlier
 * one, may have done is then never forgotten.
 */
#include "wal/logfiles.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/colocate.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/log/names.h"
#include "bulkhead/log/newer.h"
#include "bulkhead/log/rule.h"
#include "bulkhead/supervisor/colocation.h"
#include "bulkhead/supervisor/disk.h"

#include "archiver.h"
#include "cluster/member_file.h"
#include "cluster/rollback_file.h"
#include "escrow.h"
#include "exports.h"
#include "loader.h"
#include "process/roles.h"
#include "process/spawn.h"
#include "wal/kept_spills.h"
#include "wal/logswitch.h"

#define NEW_CHECKPOINT "checkpoint.new"
enum { ERRNO_MAX = 4096 };

/* ---- directories ---------------------------------------------------------------------------- */

static void must_sync(int fd, const char *name)
{
	if (fsync(fd) != 0)
		fatal(EX_IOERR, "cannot sync the directory %s: %m", name);
}

/* Under another name until all of it is on the disk: a start that was cut short leaves nothing that
 * would be taken for a log of fewer shards. */
static void make_all(const struct supervisor *sup, uint32_t shards)
{
	int fd = log_make_new_dir(sup->node.dir_fd, shards);
	const bool is_made =
		fd >= 0 && renameat(sup->node.dir_fd, LOG_NEW_DIR, sup->node.dir_fd, LOG_DIR) == 0;

	if (!is_made && fd >= 0 && errno == ENOTEMPTY)
		fatal(EX_CANTCREAT,
		      "%s/" LOG_DIR " has files, but no directory shard-0; if it is a copy, check "
		      "that it is complete and not nested in another directory",
		      sup->node.dir);
	if (!is_made)
		fatal(EX_CANTCREAT, "cannot create the directory %s/%s: %s", sup->node.dir, LOG_DIR,
		      strerror(fd < 0 ? -fd : errno));
	close(fd);
	must_sync(sup->node.dir_fd, sup->node.dir);
}

/* Another process does it, because this one parses no data. It takes as long as reading and writing
 * all of that. `options` are for bulkhead-export; unused ones are NULL. Returns true on success. */
static bool rewrite(struct supervisor *sup, uint32_t new_shards, const char *const options[4])
{
	char shards[16], memory[24];
	char *argv[] = { (char *)"bulkhead-export", (char *)"--stopped",
			 (char *)"--shards",        shards,
			 (char *)"--memory",        memory,
			 (char *)sup->node.dir,     (char *)options[0],
			 (char *)options[1],        (char *)options[2],
			 (char *)options[3],        NULL };

	snprintf(shards, sizeof(shards), "%u", new_shards);
	snprintf(memory, sizeof(memory), "%" PRIu64,
		 pool_limit(POOL_EXPORT, sup->node.settings.node_memory));
	archiver_begin_rewrite(sup);
	if (!exports_run_at_start(sup, argv))
		return false;
	archiver_end_rewrite();
	return true;
}

static void divide_anew(struct supervisor *sup, uint32_t found)
{
	const uint32_t shards = (uint32_t)sup->node.settings.shards;

	log_info("the WAL in %s/%s has %u shards; resharding to %u", sup->node.dir, LOG_DIR, found,
		 shards);
	if (!rewrite(sup, shards, (const char *[4]){ NULL }))
		fatal(EX_CONFIG,
		      "cannot reshard to %u shards: fix the error above, or set shards back to %u",
		      shards, found);
}

/* Reads the files each time: a rolled-back load removes them, and resharding creates some. */
static bool needs_new_rule(struct supervisor *sup)
{
	return wal_use_rule(sup->node.dir_fd) &&
	       colocation_choose(&sup->node, colocate_current.value);
}

static void change_rule(struct supervisor *sup, const char *stored)
{
	const struct settings *s = &sup->node.settings;
	const char *undo = cluster_mode(s).has_cluster_protocol ? "without cluster mode"
								: "with colocate = auto";
	char origin[16];

	if (member_file_may_lack_partitions())
		fatal(EX_CONFIG,
		      "cannot change colocate to '%.64s': this node may lack some of its cluster's "
		      "data. Run all members with colocate = none and no replication-factor until "
		      "each has the file bulkhead.complete",
		      s->colocate);
	if (rollback_file_is_in_use())
		fatal(EX_CONFIG,
		      "cannot change colocate to '%.64s': this node stopped during a state sync. "
		      "Start it %s and let it catch up. If a majority has the new rule already, "
		      "give it a new data directory instead, so that it copies their data",
		      s->colocate, undo);
	member_file_begin_rule_change(sup, stored);
	if (cluster_mode(s).is_member && cluster_mode(s).has_all_keys && colocation_is_complete())
		colocation_note_complete(); /* so that it can change back from the empty rule */
	log_info("the WAL in %s/%s has colocate '%s'; rewriting it for '%s'", sup->node.dir,
		 LOG_DIR, stored, s->colocate);
	snprintf(origin, sizeof(origin), "%u",
		 cluster_mode(s).is_member ? member_file_origin(stored, s->colocate) : 0);
	if (!rewrite(sup, (uint32_t)s->shards,
		     (const char *[4]){ "--colocate", s->colocate, "--origin", origin }))
		fatal(EX_CONFIG, "cannot change colocate: fix the error above, or start %s", undo);
}

/* Somebody may have turned the log off and forgotten that the configuration turns it on. Unless
 * there is an RDB file to load, the server would come up empty. */
static void tell_of_old_logs(const struct supervisor *sup)
{
	int fd = openat(sup->node.dir_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *d = fd >= 0 ? fdopendir(fd) : NULL;
	struct dirent *entry;
	char newest[256] = "";

	if (!d) {
		if (fd >= 0)
			close(fd);
		return;
	}
	while ((entry = readdir(d))) {
		if (strncmp(entry->d_name, LOG_OLD_PREFIX, strlen(LOG_OLD_PREFIX)) == 0 &&
		    strcmp(entry->d_name, newest) > 0)
			snprintf(newest, sizeof(newest), "%s", entry->d_name);
	}
	closedir(d);
	if (newest[0] && !sup->loader)
		fatal(EX_CONFIG,
		      "the server has run with appendonly = no and has saved nothing. Rename %s/%s "
		      "to " LOG_DIR " to load the data from before that, or move it away to start "
		      "empty",
		      sup->node.dir, newest);
	if (newest[0])
		log_warn("starting a new WAL: the WAL was disabled earlier, and its old files are "
			 "in %s/%s; they are not loaded",
			 sup->node.dir, newest);
}

void logfiles_open(struct supervisor *sup)
{
	struct settings *s = &sup->node.settings;
	uint32_t found = log_count_shards(sup->node.dir_fd);

	log_refuse_newer(sup->node.dir_fd, sup->node.dir);
	member_file_review_rule_change(sup, wal_use_rule(sup->node.dir_fd) ? colocate_current.value
									   : NULL);
	loader_find(sup);
	if (!s->appendonly)
		return;
	if (found == 0) {
		tell_of_old_logs(sup);
		make_all(sup, (uint32_t)s->shards);
		return;
	}
	/* Undoes an unfinished conversion. The workers refuse data that stays a member's. */
	if (!cluster_mode(s).is_member && member_file_exists(sup) &&
	    rewrite(sup, found, (const char *[4]){ "--standalone" }))
		member_file_remove(sup);
	if (!cluster_mode(s).is_member &&
	    faccessat(sup->node.dir_fd, LOG_DIR "/" WAL_DETACHED_NAME, F_OK, 0) == 0 &&
	    !rewrite(sup, found, (const char *[4]){ "--standalone" }))
		fatal(EX_CONFIG, "cannot make the restored data standalone: fix the error above");
	if (found != (uint32_t)s->shards && s->is_auto[SETTING_ID_shards]) {
		log_info("shards: %u, taken from the WAL in %s", found, sup->node.dir);
		s->shards = (int)found;
	}
	if (needs_new_rule(sup) && member_file_may_owe_writes(sup) &&
	    !member_file_may_lack_partitions())
		colocation_postpone(&sup->node, colocate_current.value);
	if (found != (uint32_t)s->shards && !needs_new_rule(sup))
		divide_anew(sup, found);
	if (needs_new_rule(sup))
		change_rule(sup, colocate_current.value);
}

/* ---- files ---------------------------------------------------------------------------------- */

static int open_directory(int dir)
{
	return log_open_name(dir, ".", O_RDONLY | O_DIRECTORY);
}

/* A worker's request, as a job of the queue DISK_DATA. */
struct request {
	struct disk_job job;
	struct slot *worker;
	uint32_t shard, generation;
	int dir_fd;        /* the server's */
	int lock;          /* LOG_DIRECTORY: a copy of the slot's wal_lock, or -1 */
	struct stat spill; /* LOG_SPILL: of the file */
	struct archive_backlog backlog;
	struct control_log answer;
};

static bool is_same_file(int a, int b)
{
	struct stat x, y;

	return fstat(a, &x) == 0 && fstat(b, &y) == 0 && x.st_dev == y.st_dev &&
	       x.st_ino == y.st_ino;
}

/* The worker may hold the lock already, through `held`. */
static int lock_directory(int dir, int held)
{
	int fd = is_same_file(dir, held) ? fcntl(held, F_DUPFD_CLOEXEC, 0)
					 : openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int err;

	if (fd < 0)
		return -errno;
	if (flock(fd, LOCK_EX | LOCK_NB) == 0)
		return fd;
	err = -errno;
	close(fd);
	return err;
}

static int open_checkpoint(int dir, const struct log_inventory *there, struct control_log *answer)
{
	char name[LOG_NAME_BYTES];

	answer->number = there->checkpoint_last;
	if (answer->number == 0)
		return -ENOENT;
	log_file_name(name, answer->number, CHECKPOINT_SUFFIX);
	return log_open_name(dir, name, O_RDONLY);
}

/* Never one that was there before: an exporter may still read that. */
static int make_checkpoint(int dir)
{
	(void)unlinkat(dir, NEW_CHECKPOINT, 0);
	return log_open_name(dir, NEW_CHECKPOINT, O_RDWR | O_CREAT | O_EXCL);
}

/* If there is one of this number, they change names, and the old one is removed as a covered file:
 * to replace it would free it here, which takes seconds where it is large. */
static int keep_checkpoint(int dir, uint64_t number)
{
	char name[LOG_NAME_BYTES];

	log_file_name(name, number, CHECKPOINT_SUFFIX);
	if (renameat2(dir, NEW_CHECKPOINT, dir, name, RENAME_EXCHANGE) != 0 &&
	    renameat(dir, NEW_CHECKPOINT, dir, name) != 0)
		return -errno;
	return open_directory(dir);
}

/* A large file is given back to the disk when its last descriptor is closed, which takes a while:
 * that is left to who receives it. */
static int remove_name(int dir, const char *name)
{
	int fd = log_open_name(dir, name, O_RDONLY);
	int err;

	if (fd < 0 || unlinkat(dir, name, 0) == 0)
		return fd;
	err = -errno;
	close(fd);
	return err;
}

/* One of the files that checkpoint `number` covers. Other checkpoints come first: none is left
 * without the log behind it. One with a higher number was found damaged. */
static int remove_covered(struct archive_backlog *backlog, int dir,
			  const struct log_inventory *there, uint64_t number)
{
	char name[LOG_NAME_BYTES];
	int fd;

	log_file_name(name, number, CHECKPOINT_SUFFIX);
	if (faccessat(dir, name, F_OK, AT_SYMLINK_NOFOLLOW) != 0)
		return -EINVAL;
	fd = remove_name(dir, NEW_CHECKPOINT); /* the one that had the name before */
	if (fd != -ENOENT)
		return fd;
	if (there->checkpoint_first != number)
		log_file_name(name, there->checkpoint_first, CHECKPOINT_SUFFIX);
	else if (there->checkpoint_last != number)
		log_file_name(name, there->checkpoint_last, CHECKPOINT_SUFFIX);
	else if (there->log_first >= number || there->log_first == 0)
		return -ENOENT;
	else if (archiver_needs(backlog, dir, there->log_first, number))
		return -EBUSY;
	else
		log_file_name(name, there->log_first, LOG_SUFFIX);
	return remove_name(dir, name);
}

/* A descriptor or a negative errno. */
static int perform(struct request *r, int dir)
{
	struct control_log *answer = &r->answer;
	uint64_t before = answer->request == LOG_CHECKPOINT ? answer->number : UINT64_MAX;
	struct log_inventory there;
	int err = log_take_inventory(dir, before, &there);

	if (err != 0)
		return err;
	answer->first = there.log_last > 0 ? there.log_first : 1;
	answer->last = there.log_last;
	switch ((enum log_request)answer->request) {
	case LOG_DIRECTORY:
		return lock_directory(dir, r->lock);
	case LOG_READ:
		return log_open_file(dir, answer->number, O_RDONLY);
	case LOG_GO_ON:
		return log_open_file(dir, answer->number, O_RDWR);
	case LOG_NEXT:
		return log_open_next(dir, answer->last, &answer->number);
	case LOG_ESCROW:
		return log_open_name(r->dir_fd, LOG_DIR "/" ESCROW_NAME, O_RDONLY);
	case LOG_CHECKPOINT:
		return open_checkpoint(dir, &there, answer);
	case LOG_CHECKPOINT_NEW:
		return make_checkpoint(dir);
	case LOG_CHECKPOINT_KEEP:
		return keep_checkpoint(dir, answer->number);
	case LOG_CHECKPOINT_DROP:
		return remove_name(dir, NEW_CHECKPOINT);
	case LOG_REMOVE:
		return remove_covered(&r->backlog, dir, &there, answer->number);
	case LOG_SPILL:
		return log_open_name(dir, SPILL_NAME, O_RDWR | O_CREAT);
	case LOG_LOCK:
	case LOG_BASE:
	case LOG_GIVE_UP:
	case LOG_REQUEST__COUNT:
		break;
	}
	return -EINVAL;
}

/* There may be nothing more to remove, no checkpoint, or another process at work: an exporter that
 * has not opened all files yet, an archiver that has not copied them, or a worker that outlived its
 * supervisor. A worker does without a spill file. */
static bool is_expected(uint32_t request, int err)
{
	return (err == -ENOENT &&
		(request == LOG_REMOVE || request == LOG_CHECKPOINT ||
		 request == LOG_CHECKPOINT_DROP || request == LOG_ESCROW || request == LOG_READ)) ||
	       (err == -EAGAIN && (request == LOG_DIRECTORY || request == LOG_REMOVE)) ||
	       (err == -EBUSY && request == LOG_REMOVE) || request == LOG_SPILL;
}

static void answer_to(struct slot *worker, struct control_log *answer, int fd)
{
	if (fd < 0)
		answer->error = -fd;
	channel_send(&worker->channel, fd >= 0 ? CONTROL_LOG_FILE : CONTROL_LOG_TOLD, answer,
		     sizeof(*answer), fd >= 0 ? fd : -1);
}

void logfiles_answer_base(struct supervisor *sup)
{
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		struct control_log answer = { .request = LOG_BASE };

		if (!sup->worker[i].awaits_base || !sup->worker[i].is_granted)
			continue;
		sup->worker[i].awaits_base = false;
		answer_to(&sup->worker[i], &answer, sup->node.dir_fd);
	}
}

/* About a new log as a whole. */
static void asked_about_log(struct slot *worker, const struct control_log *request)
{
	if (request->request == LOG_GIVE_UP) {
		log_error("%s cannot create its WAL", slot_name(worker));
		logswitch_give_up(worker->sup, request->number > 0 && request->number < ERRNO_MAX
						       ? (int)request->number
						       : EIO);
		return;
	}
	worker->awaits_base = true;
	if (logswitch_saved(worker))
		logfiles_answer_base(worker->sup);
}

void logfiles_unlock(struct slot *worker)
{
	disk_cancel(worker);
	if (worker->wal_lock >= 0 && !early_exit_has_stuck(worker))
		(void)flock(worker->wal_lock, LOCK_UN);
}

void logfiles_tick(struct supervisor *sup)
{
	kept_spills_trim(sup);
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		if (sup->worker[i].pid == 0)
			logfiles_unlock(&sup->worker[i]);
	}
}

void logfiles_forget_lock(struct slot *worker)
{
	if (worker->wal_lock >= 0)
		close(worker->wal_lock);
	worker->wal_lock = -1;
}

static void answer_lock(struct slot *worker, struct control_log *answer)
{
	int fd = worker->wal_lock >= 0 ? worker->wal_lock : -ENOENT;

	if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0)
		fd = -errno;
	if (fd == -EWOULDBLOCK)
		escrow_yield(worker->sup);
	answer_to(worker, answer, fd);
}

/* Returns the result of the request. */
static int identify_spill(struct request *r, int fd)
{
	if (r->answer.request != LOG_SPILL || fd < 0 || fstat(fd, &r->spill) == 0)
		return fd;
	const int err = -errno;

	close(fd);
	return err;
}

static int run_request(struct disk_job *job)
{
	struct request *r = (struct request *)job;
	char name[LOG_NAME_BYTES];

	snprintf(name, sizeof(name), "%s/shard-%u", logswitch_dir(), r->shard);
	const int dir = openat(r->dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int fd = dir < 0 ? -errno : identify_spill(r, perform(r, dir));

	if (fd < 0 && !is_expected(r->answer.request, fd))
		log_warn("%s/%s, file %" PRIu64 ": %s", r->worker->sup->node.dir, name,
			 r->answer.number, strerror(-fd));
	if (dir >= 0)
		close(dir);
	return fd;
}

static int run_without_log(struct disk_job *job)
{
	struct request *r = (struct request *)job;

	return identify_spill(r, log_open_unnamed_spill(r->dir_fd));
}

static void dispose(const struct request *r, int fd, bool is_wanted)
{
	struct slot *worker = r->worker;

	if (r->answer.request == LOG_DIRECTORY && is_wanted) {
		logfiles_forget_lock(worker);
		worker->wal_lock = fd;
	} else if (r->answer.request == LOG_REMOVE || r->answer.request == LOG_CHECKPOINT_DROP) {
		disk_release(DISK_DATA, fd);
	} else {
		close(fd);
	}
}

static void on_request_done(struct disk_job *job, int fd)
{
	struct request *r = (struct request *)job;
	struct slot *worker = r->worker;
	const bool is_wanted = worker->generation == r->generation && worker->is_granted;
	const bool is_spill = is_wanted && fd >= 0 && r->answer.request == LOG_SPILL;

	if (r->backlog.is_exceeded)
		archiver_note_gap(worker->sup);
	if (is_wanted)
		answer_to(worker, &r->answer,
			  is_spill ? kept_spills_put(worker, fd, &r->spill) : fd);
	if (fd >= 0 && !is_spill)
		dispose(r, fd, is_wanted);
	if (r->lock >= 0)
		close(r->lock);
	/* The job may have taken the lock again after its worker's death. */
	if (r->answer.request == LOG_DIRECTORY && worker->pid == 0)
		logfiles_unlock(worker);
	mem_free(r);
}

static void submit(struct slot *worker, const struct control_log *answer)
{
	const bool needs_lock = answer->request == LOG_DIRECTORY && worker->wal_lock >= 0;
	struct request *r = mem_alloc(sizeof(*r));

	*r = (struct request){
		.job = { .what = "opening or removing a WAL file",
			 .run = worker->log != 0 ? run_request : run_without_log,
			 .done = on_request_done,
			 .owner = worker },
		.worker = worker,
		.shard = worker->index,
		.generation = worker->generation,
		.dir_fd = worker->sup->node.dir_fd,
		.lock = needs_lock ? fcntl(worker->wal_lock, F_DUPFD_CLOEXEC, 0) : -1,
		.backlog = archiver_backlog(worker->sup, worker->index),
		.answer = *answer,
	};
	disk_submit(DISK_DATA, &r->job);
}

void logfiles_asked(struct slot *worker, const struct control_log *request)
{
	struct control_log answer = { .request = request->request, .number = request->number };

	if ((worker->log == 0 && request->request != LOG_SPILL) ||
	    request->request >= LOG_REQUEST__COUNT) {
		slot_violation(worker, "it requested a nonexistent WAL file");
		return;
	}
	if (request->request == LOG_BASE || request->request == LOG_GIVE_UP)
		asked_about_log(worker, request);
	else if (request->request == LOG_LOCK)
		answer_lock(worker, &answer);
	else if (request->request == LOG_SPILL && request->number == SPILL_OF_PREDECESSOR)
		answer_to(worker, &answer, kept_spills_get(worker));
	else if ((request->request == LOG_DIRECTORY || request->request == LOG_SPILL) &&
		 early_exit_has_stuck(worker))
		answer_to(worker, &answer, -EWOULDBLOCK);
	else if (request->request == LOG_REMOVE && exports_hold_files(worker->sup))
		answer_to(worker, &answer, -EAGAIN);
	else if (worker->log == 0 && kept_spills_is_unnamed(worker))
		answer_to(worker, &answer, kept_spills_get(worker));
	else
		submit(worker, &answer);
}
