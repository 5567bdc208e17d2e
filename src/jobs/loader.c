/*
 * The supervisor parses no data, so `bulkheadctl import` does the load, over a socket pair whose
 * other end goes to proxy 0. Until it has succeeded, clients get LOADING, and the partial dataset
 * is not exported, archived or handed to a later supervisor. The Redis files are only read.
 */
#include "loader.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/disk.h"

#include "exports.h"
#include "loader_wal.h"
#include "process/crashes.h"
#include "process/spawn.h"
#include "wal/logswitch_state.h"

struct loader {
	struct disk_job commit;
	struct supervisor *sup;
	struct buf path;
	struct child child;
	bool is_started;
	uint64_t crashes_before;
};

static bool exists(const struct supervisor *sup, const char *name)
{
	struct stat st;

	return fstatat(sup->node.dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 || errno != ENOENT;
}

/* Either may be the data that is wanted: the server may have run without a WAL by mistake. */
static _Noreturn void refuse_older(const struct supervisor *sup, const char *name)
{
	fatal(EX_CONFIG,
	      "%s/%s was saved with appendonly = no and is newer than %s/%s, which appendonly = "
	      "yes would load. Move away the one that you do not want",
	      sup->node.dir, sup->node.settings.dbfilename, sup->node.dir, name);
}

static bool is_before(const struct timespec *a, const struct timespec *b)
{
	return a->tv_sec != b->tv_sec ? a->tv_sec < b->tv_sec : a->tv_nsec < b->tv_nsec;
}

/* Was `name` here before the save that `record` describes? The change time tells when the file came
 * here, even if it was copied with its times. */
static bool precedes_save(const struct supervisor *sup, const char *name, const char *record)
{
	struct stat file, save;

	return exists(sup, sup->node.settings.dbfilename) &&
	       fstatat(sup->node.dir_fd, name, &file, 0) == 0 &&
	       fstatat(sup->node.dir_fd, record, &save, 0) == 0 &&
	       !is_before(&save.st_mtim, &file.st_ctim);
}

/* When a file, or the newest file of a directory, was last modified. */
static struct timespec modified(const struct supervisor *sup, const char *name)
{
	const int fd = openat(sup->node.dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
	struct timespec newest = { 0 };
	struct stat st;

	if (!dir) {
		if (fd >= 0)
			close(fd);
		return fstatat(sup->node.dir_fd, name, &st, 0) == 0 ? st.st_mtim : newest;
	}
	for (const struct dirent *e; (e = readdir(dir));) {
		if (e->d_name[0] != '.' && fstatat(fd, e->d_name, &st, 0) == 0 &&
		    is_before(&newest, &st.st_mtim))
			newest = st.st_mtim;
	}
	closedir(dir);
	return newest;
}

/* Without a word from the operator, a much older AOF is more likely a leftover than the data. A
 * slightly older one is normal: Redis writes its RDB file last when it stops. */
static void check_aof_age(const struct supervisor *sup, const char *name)
{
	enum { OLDER_MAX_S = 3600 };
	const struct settings *s = &sup->node.settings;

	if (precedes_save(sup, name, SNAPSHOT_RDB_ID_NAME))
		refuse_older(sup, name);
	if (!s->is_given[SETTING_ID_appendonly] &&
	    modified(sup, name).tv_sec + OLDER_MAX_S < modified(sup, s->dbfilename).tv_sec)
		fatal(EX_CONFIG,
		      "%s/%s is more than an hour older than %s. Set appendonly yes to load it, or "
		      "move it away to load %s",
		      sup->node.dir, name, s->dbfilename, s->dbfilename);
}

static void check_stale_wal(const struct supervisor *sup)
{
	int err;

	if (!sup->node.settings.appendonly || !loader_wal_is_stale(sup->node.dir_fd))
		return;
	if (exists(sup, sup->node.settings.dbfilename) && !loader_wal_is_unused(sup->node.dir_fd))
		refuse_older(sup, LOG_DIR);
	err = loader_wal_clear_stale(sup->node.dir_fd);
	if (err != 0)
		fatal(EX_IOERR, "cannot update %s/" LOG_DIR ": %s", sup->node.dir, strerror(-err));
}

/* Returns true if the RDB file has come here after the last write to the WAL. */
static bool is_rdb_after_wal(const struct supervisor *sup)
{
	char name[LOG_NAME_BYTES];
	struct stat rdb;

	if (fstatat(sup->node.dir_fd, sup->node.settings.dbfilename, &rdb, 0) != 0)
		return false;
	for (unsigned i = log_count_shards(sup->node.dir_fd); i-- > 0;) {
		log_shard_dir(name, i);
		const struct timespec written = modified(sup, name);

		if (!is_before(&written, &rdb.st_ctim))
			return false;
	}
	return true;
}

/* Makes the RDB file at least as new as the WAL. A file that somebody has put here since the WAL's
 * last write may be a backup to restore, or only a copy of an old save. */
static void save_wal_as_rdb(struct supervisor *sup)
{
	const char *rdb = sup->node.settings.dbfilename;
	const bool is_newer = is_rdb_after_wal(sup);

	if ((is_newer && precedes_save(sup, rdb, SNAPSHOT_RDB_ID_NAME)) ||
	    (exists(sup, rdb) && loader_wal_is_stale(sup->node.dir_fd)))
		return;
	if (is_newer && !precedes_save(sup, rdb, LOG_DIR "/" WAL_RDB_ID_NAME))
		fatal(EX_CONFIG,
		      "appendonly is no, and both %s/%s and %s/" LOG_DIR
		      " have data. Move away the one that you do not want",
		      sup->node.dir, rdb, sup->node.dir);
	log_info("appendonly is no: writing the data of %s/" LOG_DIR " to %s", sup->node.dir, rdb);
	if (!exports_convert_wal(sup))
		fatal(EX_CONFIG,
		      "cannot write the data of %s/" LOG_DIR " to %s: fix the error above, set "
		      "appendonly = yes, or move " LOG_DIR " away to start without it",
		      sup->node.dir, rdb);
	(void)renameat(sup->node.dir_fd, LOG_DIR "/" WAL_RDB_ID_NAME, sup->node.dir_fd,
		       SNAPSHOT_RDB_ID_NAME);
}

/* A server that starts with appendonly = no takes over the data of its WAL, unless its
 * configuration asks for no persistence at all. Either way the WAL is then out of date. */
static void leave_wal(struct supervisor *sup)
{
	if (sup->node.settings.appendonly || loader_wal_is_unused(sup->node.dir_fd))
		return;
	if (settings_has_save_points(&sup->node.settings) || sup->node.given_settings.appendonly)
		save_wal_as_rdb(sup);
	const int err = loader_wal_retire(sup->node.dir_fd, sup->node.dir);

	if (err != 0)
		log_warn("cannot rename the outdated %s/" LOG_DIR ": %s", sup->node.dir,
			 strerror(-err));
}

/* Several servers may share the directory, each with its own appendfilename. */
static void select_manifest(const struct supervisor *sup, struct buf *path)
{
	const struct settings *s = &sup->node.settings;
	char name[PATH_MAX];

	snprintf(name, sizeof(name), "%s/%s.manifest", s->appenddirname, s->appendfilename);
	if (exists(sup, name))
		buf_printf(path, "/%s.manifest", s->appendfilename);
}

/* Returns true if the file has been written or put here while the server was stopped. Its change
 * time shows that even if it was copied with its times, unless chown -R has changed them all. */
static bool follows_stop(const struct supervisor *sup, const char *name)
{
	const struct timespec written = modified(sup, name);
	struct timespec stopped;
	struct stat st;
	bool is_touched;

	return loader_wal_stopped_at(sup->node.dir_fd, &stopped, &is_touched) &&
	       fstatat(sup->node.dir_fd, name, &st, 0) == 0 &&
	       (is_before(&stopped, &written) || (!is_touched && is_before(&stopped, &st.st_ctim)));
}

/* Loads the file if it exists and nothing else takes precedence. */
static void consider(struct supervisor *sup, const char *name, bool is_aof)
{
	const struct settings *s = &sup->node.settings;

	if (!exists(sup, name))
		return;
	if (sup->loader) {
		log_warn("%s/%s is not loaded: %s takes precedence", sup->node.dir, name,
			 sup->loader->path.data);
	} else if (is_aof && !s->appendonly) {
		log_warn("%s/%s is not loaded: appendonly is no", sup->node.dir, name);
	} else if (is_aof && s->is_from_redis && !s->is_given[SETTING_ID_appendonly]) {
		log_warn("%s/%s is not loaded: as in Redis, that takes appendonly yes in the "
			 "configuration",
			 sup->node.dir, name);
	} else if (!s->appendonly || loader_wal_is_unused(sup->node.dir_fd)) {
		if (is_aof)
			check_aof_age(sup, name);
		sup->loader = mem_calloc(1, sizeof(*sup->loader));
		buf_printf(&sup->loader->path, "%s/%s", sup->node.dir, name);
		if (name == s->appenddirname)
			select_manifest(sup, &sup->loader->path);
		buf_append(&sup->loader->path, "", 1);
	} else if (!is_aof && precedes_save(sup, name, LOG_DIR "/" WAL_RDB_ID_NAME)) {
		log_info("%s/%s is not loaded: the server has its own WAL", sup->node.dir, name);
	} else if (follows_stop(sup, name)) {
		/* It is a backup to restore, or Redis has used the directory meanwhile. */
		fatal(EX_CONFIG,
		      "%s/%s has changed since the server stopped, and %s/" LOG_DIR
		      " has data too. Move away the one that you do not want",
		      sup->node.dir, name, sup->node.dir);
	} else {
		log_warn("%s/%s is not loaded: the server has its own WAL; "
			 "to %s, use bulkheadctl import%s",
			 sup->node.dir, name, is_aof ? "replace the data with it" : "load it",
			 is_aof ? " --flush" : "");
	}
}

static void roll_back(const struct supervisor *sup)
{
	const int err = loader_wal_roll_back(sup->node.dir_fd);

	if (err != 0)
		fatal(EX_IOERR, "cannot discard the incomplete load in %s/" LOG_DIR ": %s",
		      sup->node.dir, strerror(-err));
}

void loader_find(struct supervisor *sup)
{
	roll_back(sup);
	check_stale_wal(sup);
	leave_wal(sup);
	consider(sup, sup->node.settings.appenddirname, true);
	consider(sup, sup->node.settings.appendfilename, true);
	consider(sup, sup->node.settings.dbfilename, false);
	if (sup->node.settings.appendonly && sup->node.settings.rdb_on_save == RDB_ON_SAVE_NO &&
	    exists(sup, sup->node.settings.dbfilename))
		log_warn("SAVE and BGSAVE do not update %s/%s; if backups copy it, set rdb-on-save",
			 sup->node.dir, sup->node.settings.dbfilename);
	if (sup->loader && cluster_mode(&sup->node.settings).is_member)
		fatal(EX_CONFIG,
		      "a node with a node-id does not load %s: an old copy would bring deleted "
		      "data back on every peer. Move it away to get the data from the peers, or "
		      "start once without node-id and peers to load it",
		      sup->loader->path.data);
}

void loader_open(struct supervisor *sup)
{
	const int err = logswitch_has_all(sup) ? loader_wal_begin(sup->node.dir_fd) : 0;

	if (err != 0)
		fatal(EX_CANTCREAT, "cannot create %s/" WAL_LOADING_PATH ": %s", sup->node.dir,
		      strerror(-err));
	sup->node.clock_page->import.is_loading = true;
}

static void destroy(struct supervisor *sup)
{
	buf_free(&sup->loader->path);
	mem_free(sup->loader);
	sup->loader = NULL;
}

static void refuse(struct supervisor *sup, const char *why)
{
	log_error(
		"cannot load %s: %s. It is unchanged. Correct the cause, or move it away to start "
		"without it; bulkheadctl import then loads the readable part",
		sup->loader->path.data, why);
	sup->exit_code = EX_CONFIG;
	sup->node.hooks->stop(&sup->node);
}

static int commit_wal(struct disk_job *job)
{
	return loader_wal_commit(((struct loader *)job)->sup->node.dir_fd);
}

static void on_committed(struct disk_job *job, int err)
{
	struct supervisor *sup = ((struct loader *)job)->sup;

	if (err != 0) {
		refuse(sup, strerror(-err));
		return;
	}
	log_info("loaded %s", sup->loader->path.data);
	destroy(sup);
	nodepage_complete(sup);
	sup->node.clock_page->import.is_loading = false;
	if (!sup->node.is_stopping)
		sup->node.hooks->loaded(&sup->node);
}

static void commit(struct supervisor *sup)
{
	struct disk_job *job = &sup->loader->commit;

	sup->loader->sup = sup;
	*job = (struct disk_job){ .what = "completing the load",
				  .run = commit_wal,
				  .done = on_committed };
	if (logswitch_has_all(sup))
		disk_submit(DISK_DATA, job);
	else
		on_committed(job, 0);
}

static void on_death(void *owner, const siginfo_t *info)
{
	struct supervisor *sup = owner;

	if (sup->node.is_stopping)
		return;
	if (info->si_code != CLD_EXITED)
		refuse(sup, "the loader was killed");
	else if (info->si_status != 0)
		refuse(sup, "see the messages above");
	else if (crashes_total(&sup->node) != sup->loader->crashes_before)
		refuse(sup, "a process crashed during the load");
	else
		commit(sup);
}

int loader_spawn_client(struct supervisor *sup, struct child *child, struct helper *helper)
{
	int pair[2], err;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) != 0)
		return -errno;
	io_set_nonblock(pair[0], true);
	helper->in = pair[1];
	err = child_start(sup, child, helper);
	if (err == 0)
		channel_send(&sup->proxy[0].channel, CONTROL_LOADER, "", 0, pair[0]);
	close(pair[0]);
	close(pair[1]);
	return err;
}

/* Returns 0 or a negative errno. */
static int spawn(struct supervisor *sup)
{
	char *argv[] = { (char *)"bulkheadctl",
			 (char *)"--dir",
			 sup->node.dir,
			 (char *)"import",
			 (char *)"--startup",
			 sup->loader->path.data,
			 logswitch_has_all(sup) ? (char *)"--await-wal" : NULL,
			 NULL };
	struct helper helper = { .argv = argv, .out = STDERR_FILENO, .hold = STDERR_FILENO };

	return loader_spawn_client(sup, &sup->loader->child, &helper);
}

void loader_start(struct supervisor *sup)
{
	struct loader *loader = sup->loader;
	int err;

	if (loader->is_started || sup->node.is_stopping)
		return;
	log_info("loading %s", loader->path.data);
	loader->crashes_before = crashes_total(&sup->node);
	loader->is_started = true;
	loader->child = (struct child){ .owner = sup, .on_death = on_death };
	err = spawn(sup);
	if (err != 0)
		refuse(sup, err == -ENOENT ? "bulkheadctl is not installed" : strerror(-err));
}

void loader_close(struct supervisor *sup)
{
	if (!sup->loader)
		return;
	child_forget(&sup->loader->child);
	destroy(sup);
	roll_back(sup);
}
