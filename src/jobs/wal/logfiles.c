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
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/log/mirror.h"
#include "bulkhead/log/names.h"
#include "bulkhead/log/newer.h"
#include "bulkhead/log/rule.h"
#include "bulkhead/supervisor/colocation.h"
#include "bulkhead/supervisor/disk.h"

#include "jobs-local.h"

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
static void make_all(const struct node *node, uint32_t shards)
{
	int fd = log_make_new_dir(node->dir_fd, shards);
	const bool is_made =
		fd >= 0 && renameat(node->dir_fd, LOG_NEW_DIR, node->dir_fd, LOG_DIR) == 0;

	if (!is_made && fd >= 0 && errno == ENOTEMPTY)
		fatal(EX_CANTCREAT,
		      "%s/" LOG_DIR " has files, but no directory shard-0; if it is a copy, check "
		      "that it is complete and not nested in another directory",
		      node->dir);
	if (!is_made)
		fatal(EX_CANTCREAT, "cannot create the directory %s/%s: %s", node->dir, LOG_DIR,
		      strerror(fd < 0 ? -fd : errno));
	close(fd);
	must_sync(node->dir_fd, node->dir);
}

/* Another process does it, because this one parses no data. It takes as long as reading and writing
 * all of that. `options` are for bulkhead-export; unused ones are NULL. Returns true on success. */
static bool rewrite(const struct node *node, uint32_t new_shards, const char *const options[4])
{
	const char *const all[] = { "--shards", DECIMAL(new_shards), options[0],
				    options[1], options[2],          options[3] };

	archiver_begin_rewrite(node);
	if (!exports_run_at_start(node, all))
		return false;
	archiver_end_rewrite();
	return true;
}

static void divide_anew(const struct node *node, uint32_t found)
{
	const uint32_t shards = (uint32_t)node->settings.shards;

	log_info("the WAL in %s/%s has %u shards; resharding to %u", node->dir, LOG_DIR, found,
		 shards);
	if (!rewrite(node, shards, (const char *[4]){ NULL }))
		fatal(EX_CONFIG,
		      "cannot reshard to %u shards: fix the error above, or set shards back to %u",
		      shards, found);
}

/* Reads the files each time: a rolled-back load removes them, and resharding creates some. */
static bool needs_new_rule(struct node *node)
{
	return wal_use_rule(node->dir_fd) && colocation_choose(node, colocate_current.value);
}

static void change_rule(const struct node *node, const char *stored)
{
	const struct settings *s = &node->settings;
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
	member_file_begin_rule_change(node, stored);
	if (cluster_mode(s).is_member && cluster_mode(s).has_all_keys && colocation_is_complete())
		colocation_note_complete(); /* so that it can change back from the empty rule */
	log_info("the WAL in %s/%s has colocate '%s'; rewriting it for '%s'", node->dir, LOG_DIR,
		 stored, s->colocate);
	snprintf(origin, sizeof(origin), "%u",
		 cluster_mode(s).is_member ? member_file_origin(stored, s->colocate) : 0);
	if (!rewrite(node, (uint32_t)s->shards,
		     (const char *[4]){ "--colocate", s->colocate, "--origin", origin }))
		fatal(EX_CONFIG, "cannot change colocate: fix the error above, or start %s", undo);
}

/* Somebody may have turned the log off and forgotten that the configuration turns it on. Unless
 * there is an RDB file to load, the server would come up empty. */
static void tell_of_old_logs(const struct node *node)
{
	DIR *d = opendir(".");
	struct dirent *entry;
	char newest[256] = "";

	if (!d)
		return;
	while ((entry = readdir(d))) {
		if (strncmp(entry->d_name, LOG_OLD_PREFIX, strlen(LOG_OLD_PREFIX)) == 0 &&
		    strcmp(entry->d_name, newest) > 0)
			snprintf(newest, sizeof(newest), "%s", entry->d_name);
	}
	closedir(d);
	if (newest[0] && !loader_is_pending())
		fatal(EX_CONFIG,
		      "the server has run with appendonly = no and has saved nothing. Rename %s/%s "
		      "to " LOG_DIR " to load the data from before that, or move it away to start "
		      "empty",
		      node->dir, newest);
	if (newest[0])
		log_warn("starting a new WAL: the WAL was disabled earlier, and its old files are "
			 "in %s/%s; they are not loaded",
			 node->dir, newest);
}

void logfiles_open(struct node *node)
{
	struct settings *s = &node->settings;
	uint32_t found = log_count_shards(node->dir_fd);

	log_refuse_newer(node->dir_fd, node->dir);
	member_file_review_rule_change(node,
				       wal_use_rule(node->dir_fd) ? colocate_current.value : NULL);
	loader_find(node);
	if (!s->appendonly)
		return;
	if (found == 0) {
		tell_of_old_logs(node);
		make_all(node, (uint32_t)s->shards);
		return;
	}
	/* Undoes an unfinished conversion. The workers refuse data that stays a member's. */
	if (!cluster_mode(s).is_member && member_file_exists(node) &&
	    rewrite(node, found, (const char *[4]){ "--standalone" }))
		member_file_remove(node);
	if (!cluster_mode(s).is_member &&
	    faccessat(node->dir_fd, LOG_DIR "/" WAL_DETACHED_NAME, F_OK, 0) == 0 &&
	    !rewrite(node, found, (const char *[4]){ "--standalone" }))
		fatal(EX_CONFIG, "cannot make the restored data standalone: fix the error above");
	if (found != (uint32_t)s->shards && s->is_auto[SETTING_ID_shards]) {
		log_info("shards: %u, taken from the WAL in %s", found, node->dir);
		s->shards = (int)found;
	}
	if (needs_new_rule(node) && member_file_may_owe_writes(node) &&
	    !member_file_may_lack_partitions())
		colocation_postpone(node, colocate_current.value);
	if (found != (uint32_t)s->shards && !needs_new_rule(node))
		divide_anew(node, found);
	if (needs_new_rule(node))
		change_rule(node, colocate_current.value);
}

/* ---- files ---------------------------------------------------------------------------------- */

static int open_directory(int dir)
{
	return log_open_name(dir, ".", O_RDONLY | O_DIRECTORY);
}

static struct shard_files {
	/* A copy of the descriptor by which the worker locks its directory. It stays open for the
	 * successor. */
	int lock;
	bool has_lock;
	bool awaits_base; /* the worker is told when its new log counts */
} shards_files[BH_SHARDS_MAX];

/* A worker's request, as a job of the queue DISK_DATA. */
struct request {
	struct disk_job job;
	const struct node *node;
	uint32_t shard, generation;
	int dir_fd;        /* the server's */
	int lock;          /* LOG_DIRECTORY: a copy of the shard's lock, or -1 */
	struct stat spill; /* LOG_SPILL: of the file */
	struct archive_backlog backlog;
	struct control_log answer;
};

/* The worker may hold the lock already, through `held`. */
static int lock_directory(int dir, int held)
{
	int fd = io_is_same_file(dir, held) ? fcntl(held, F_DUPFD_CLOEXEC, 0)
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

static int open_mirror(int dir, uint64_t *ret_bytes)
{
	const int fd = log_open_name(dir, MIRROR_NAME, O_RDWR | O_CREAT);
	struct stat st;

	*ret_bytes = fd >= 0 && fstat(fd, &st) == 0 ? (uint64_t)st.st_size : WAL_MIRROR_BYTES_MIN;
	/* If this fails, the file can still be read, and the worker's first store fails. */
	if (*ret_bytes < WAL_MIRROR_BYTES_MIN && ftruncate(fd, WAL_MIRROR_BYTES_MIN) == 0)
		*ret_bytes = WAL_MIRROR_BYTES_MIN;
	return fd;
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
	case LOG_MIRROR:
		return open_mirror(dir, &answer->last);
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
 * supervisor. A worker does without a spill file or a mirror. */
static bool is_expected(uint32_t request, int err)
{
	return (err == -ENOENT &&
		(request == LOG_REMOVE || request == LOG_CHECKPOINT ||
		 request == LOG_CHECKPOINT_DROP || request == LOG_ESCROW || request == LOG_READ)) ||
	       (err == -EAGAIN && (request == LOG_DIRECTORY || request == LOG_REMOVE)) ||
	       (err == -EBUSY && request == LOG_REMOVE) || request == LOG_SPILL ||
	       request == LOG_MIRROR;
}

static void answer_to(const struct node *node, uint32_t shard, struct control_log *answer, int fd)
{
	if (fd < 0)
		answer->error = -fd;
	role_send(node, ROLE_WORKER, shard, fd >= 0 ? CONTROL_LOG_FILE : CONTROL_LOG_TOLD, answer,
		  sizeof(*answer), fd >= 0 ? fd : -1);
}

void logfiles_answer_base(const struct node *node)
{
	for (uint32_t i = 0; i < node->shards; i++) {
		struct control_log answer = { .request = LOG_BASE };

		if (!shards_files[i].awaits_base || !role_status(node, ROLE_WORKER, i).is_granted)
			continue;
		shards_files[i].awaits_base = false;
		answer_to(node, i, &answer, node->dir_fd);
	}
}

/* About a new log as a whole. */
static void asked_about_log(const struct node *node, uint32_t shard,
			    const struct control_log *request)
{
	if (request->request == LOG_GIVE_UP) {
		log_error("%s cannot create its WAL", role_slot_name(ROLE_WORKER, shard));
		logswitch_give_up(request->number > 0 && request->number < ERRNO_MAX
					  ? (int)request->number
					  : EIO);
		return;
	}
	shards_files[shard].awaits_base = true;
	if (logswitch_saved(node, shard))
		logfiles_answer_base(node);
}

void logfiles_unlock(const struct node *node, uint32_t shard)
{
	const struct shard_files *files = &shards_files[shard];

	disk_cancel(files);
	if (files->has_lock && !role_status(node, ROLE_WORKER, shard).has_stuck)
		(void)flock(files->lock, LOCK_UN);
}

void logfiles_tick(const struct node *node)
{
	kept_spills_trim(node);
	for (uint32_t i = 0; i < node->shards; i++) {
		if (role_status(node, ROLE_WORKER, i).pid == 0)
			logfiles_unlock(node, i);
	}
}

static void set_lock(struct shard_files *files, int fd)
{
	if (files->has_lock)
		close(files->lock);
	files->lock = fd;
	files->has_lock = fd >= 0;
}

void logfiles_forget(uint32_t shard, bool has_new_dir)
{
	shards_files[shard].awaits_base = false;
	if (has_new_dir)
		set_lock(&shards_files[shard], -1);
}

static void answer_lock(const struct node *node, uint32_t shard, struct control_log *answer)
{
	int fd = shards_files[shard].has_lock ? shards_files[shard].lock : -ENOENT;

	if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0)
		fd = -errno;
	if (fd == -EWOULDBLOCK)
		escrow_yield();
	answer_to(node, shard, answer, fd);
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

	snprintf(name, sizeof(name), "%s/shard-%u", logswitch.dir, r->shard);
	const int dir = openat(r->dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	const int fd = dir < 0 ? -errno : identify_spill(r, perform(r, dir));

	if (fd < 0 && !is_expected(r->answer.request, fd))
		log_warn("%s/%s, file %" PRIu64 ": %s", r->node->dir, name, r->answer.number,
			 strerror(-fd));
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
	if (r->answer.request == LOG_DIRECTORY && is_wanted) {
		set_lock(&shards_files[r->shard], fd);
	} else if (r->answer.request == LOG_REMOVE || r->answer.request == LOG_CHECKPOINT_DROP) {
		disk_release(DISK_DATA, fd);
	} else {
		close(fd);
	}
}

static void on_request_done(struct disk_job *job, int fd)
{
	struct request *r = (struct request *)job;
	const struct node *node = r->node;
	const uint32_t shard = r->shard;
	const struct role_status worker = role_status(node, ROLE_WORKER, shard);
	const bool is_wanted = worker.generation == r->generation && worker.is_granted;
	const bool is_spill = is_wanted && fd >= 0 && r->answer.request == LOG_SPILL;

	if (r->backlog.is_exceeded)
		archiver_note_gap(node);
	if (is_wanted)
		answer_to(node, shard, &r->answer,
			  is_spill ? kept_spills_put(node, shard, fd, &r->spill) : fd);
	if (fd >= 0 && !is_spill)
		dispose(r, fd, is_wanted);
	if (r->lock >= 0)
		close(r->lock);
	/* The job may have taken the lock again after its worker's death. */
	if (r->answer.request == LOG_DIRECTORY && worker.pid == 0)
		logfiles_unlock(node, shard);
	mem_free(r);
}

static void submit(const struct node *node, const struct role_status *from,
		   const struct control_log *answer)
{
	struct shard_files *files = &shards_files[from->index];
	const bool needs_lock = answer->request == LOG_DIRECTORY && files->has_lock;
	struct request *r = mem_alloc(sizeof(*r));

	*r = (struct request){
		.job = { .what = "opening or removing a WAL file",
			 .run = from->log != 0 ? run_request : run_without_log,
			 .done = on_request_done,
			 .owner = files },
		.node = node,
		.shard = from->index,
		.generation = from->generation,
		.dir_fd = node->dir_fd,
		.lock = needs_lock ? fcntl(files->lock, F_DUPFD_CLOEXEC, 0) : -1,
		.backlog = archiver_backlog(node, from->index),
		.answer = *answer,
	};
	disk_submit(DISK_DATA, &r->job);
}

void logfiles_asked(const struct node *node, const struct role_status *from,
		    const struct control_message *msg)
{
	const struct control_log *request = (const void *)msg->payload;
	const uint32_t shard = from->index;
	struct control_log answer = { .request = request->request, .number = request->number };

	if ((from->log == 0 && request->request != LOG_SPILL) ||
	    request->request >= LOG_REQUEST__COUNT) {
		role_fail(node, ROLE_WORKER, shard, "it requested a nonexistent WAL file");
		return;
	}
	if (request->request == LOG_BASE || request->request == LOG_GIVE_UP)
		asked_about_log(node, shard, request);
	else if (request->request == LOG_LOCK)
		answer_lock(node, shard, &answer);
	else if (request->request == LOG_SPILL && request->number == SPILL_OF_PREDECESSOR)
		answer_to(node, shard, &answer, kept_spills_get(shard));
	else if ((request->request == LOG_DIRECTORY || request->request == LOG_SPILL ||
		  request->request == LOG_MIRROR) &&
		 from->has_stuck)
		answer_to(node, shard, &answer, -EWOULDBLOCK);
	else if (request->request == LOG_REMOVE && exports_hold_files())
		answer_to(node, shard, &answer, -EAGAIN);
	else if (from->log == 0 && kept_spills_is_unnamed(shard))
		answer_to(node, shard, &answer, kept_spills_get(shard));
	else
		submit(node, from, &answer);
}
