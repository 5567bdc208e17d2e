/*
 * The supervisor parses no data, so `bulkheadctl import` does the load, over a socket pair whose
 * other end goes to proxy 0. Until it has succeeded, clients get LOADING, and the partial dataset
 * is not exported, archived or handed to a later supervisor. The Redis files are only read.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/disk.h"

#include "jobs-local.h"

static struct {
	struct buf path; /* empty: no Redis files are left to load */
	bool is_started;
	uint64_t crashes_before;
} loader;

bool loader_is_pending(void)
{
	return loader.path.len > 0;
}

static bool exists(const struct node *node, const char *name)
{
	struct stat st;

	return fstatat(node->dir_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 || errno != ENOENT;
}

/* Either may be the data that is wanted: the server may have run without a WAL by mistake. */
static _Noreturn void refuse_older(const struct node *node, const char *name)
{
	fatal(EX_CONFIG,
	      "%s/%s was saved with appendonly = no and is newer than %s/%s, which appendonly = "
	      "yes would load. Move away the one that you do not want",
	      node->dir, node->settings.dbfilename, node->dir, name);
}

static bool is_before(const struct timespec *a, const struct timespec *b)
{
	return a->tv_sec != b->tv_sec ? a->tv_sec < b->tv_sec : a->tv_nsec < b->tv_nsec;
}

/* Was `name` here before the save that `record` describes? The change time tells when the file came
 * here, even if it was copied with its times. */
static bool precedes_save(const struct node *node, const char *name, const char *record)
{
	struct stat file, save;

	return exists(node, node->settings.dbfilename) &&
	       fstatat(node->dir_fd, name, &file, 0) == 0 &&
	       fstatat(node->dir_fd, record, &save, 0) == 0 &&
	       !is_before(&save.st_mtim, &file.st_ctim);
}

/* When a file, or the newest file of a directory, was last modified. */
static struct timespec modified(const struct node *node, const char *name)
{
	DIR *dir = opendir(name);
	struct timespec newest = { 0 };
	struct stat st;

	if (!dir)
		return fstatat(node->dir_fd, name, &st, 0) == 0 ? st.st_mtim : newest;
	for (const struct dirent *e; (e = readdir(dir));) {
		if (e->d_name[0] != '.' && fstatat(dirfd(dir), e->d_name, &st, 0) == 0 &&
		    is_before(&newest, &st.st_mtim))
			newest = st.st_mtim;
	}
	closedir(dir);
	return newest;
}

/* Without a word from the operator, a much older AOF is more likely a leftover than the data. A
 * slightly older one is normal: Redis writes its RDB file last when it stops. */
static void check_aof_age(const struct node *node, const char *name)
{
	enum { OLDER_MAX_S = 3600 };
	const struct settings *s = &node->settings;

	if (precedes_save(node, name, SNAPSHOT_RDB_ID_NAME))
		refuse_older(node, name);
	if (!s->is_given[SETTING_ID_appendonly] &&
	    modified(node, name).tv_sec + OLDER_MAX_S < modified(node, s->dbfilename).tv_sec)
		fatal(EX_CONFIG,
		      "%s/%s is more than an hour older than %s. Set appendonly yes to load it, or "
		      "move it away to load %s",
		      node->dir, name, s->dbfilename, s->dbfilename);
}

static void check_stale_wal(const struct node *node)
{
	int err;

	if (!node->settings.appendonly || !loader_wal_is_stale(node->dir_fd))
		return;
	if (exists(node, node->settings.dbfilename) && !loader_wal_is_unused(node->dir_fd))
		refuse_older(node, LOG_DIR);
	err = loader_wal_clear_stale(node->dir_fd);
	if (err != 0)
		fatal(EX_IOERR, "cannot update %s/" LOG_DIR ": %s", node->dir, strerror(-err));
}

/* Returns true if the RDB file has come here after the last write to the WAL. */
static bool is_rdb_after_wal(const struct node *node)
{
	char name[LOG_NAME_BYTES];
	struct stat rdb;

	if (fstatat(node->dir_fd, node->settings.dbfilename, &rdb, 0) != 0)
		return false;
	for (unsigned i = log_count_shards(node->dir_fd); i-- > 0;) {
		log_shard_dir(name, i);
		const struct timespec written = modified(node, name);

		if (!is_before(&written, &rdb.st_ctim))
			return false;
	}
	return true;
}

/* Makes the RDB file at least as new as the WAL. A file that somebody has put here since the WAL's
 * last write may be a backup to restore, or only a copy of an old save. */
static void save_wal_as_rdb(const struct node *node)
{
	const char *rdb = node->settings.dbfilename;
	const bool is_newer = is_rdb_after_wal(node);

	if ((is_newer && precedes_save(node, rdb, SNAPSHOT_RDB_ID_NAME)) ||
	    (exists(node, rdb) && loader_wal_is_stale(node->dir_fd)))
		return;
	if (is_newer && !precedes_save(node, rdb, LOG_DIR "/" WAL_RDB_ID_NAME))
		fatal(EX_CONFIG,
		      "appendonly is no, and both %s/%s and %s/" LOG_DIR
		      " have data. Move away the one that you do not want",
		      node->dir, rdb, node->dir);
	log_info("appendonly is no: writing the data of %s/" LOG_DIR " to %s", node->dir, rdb);
	if (!exports_run_at_start(node, (const char *[EXPORT_OPTIONS_MAX]){ "--to", rdb }))
		fatal(EX_CONFIG,
		      "cannot write the data of %s/" LOG_DIR " to %s: fix the error above, set "
		      "appendonly = yes, or move " LOG_DIR " away to start without it",
		      node->dir, rdb);
	(void)renameat(node->dir_fd, LOG_DIR "/" WAL_RDB_ID_NAME, node->dir_fd,
		       SNAPSHOT_RDB_ID_NAME);
}

/* A server that starts with appendonly = no takes over the data of its WAL, unless its
 * configuration asks for no persistence at all. Either way the WAL is then out of date. */
static void leave_wal(const struct node *node)
{
	if (node->settings.appendonly || loader_wal_is_unused(node->dir_fd))
		return;
	if (settings_has_save_points(&node->settings) || node->given_settings.appendonly)
		save_wal_as_rdb(node);
	const int err = loader_wal_retire(node->dir_fd, node->dir);

	if (err != 0)
		log_warn("cannot rename the outdated %s/" LOG_DIR ": %s", node->dir,
			 strerror(-err));
}

/* Several servers may share the directory, each with its own appendfilename. */
static void select_manifest(const struct node *node, struct buf *path)
{
	const struct settings *s = &node->settings;
	char name[PATH_MAX];

	snprintf(name, sizeof(name), "%s/%s.manifest", s->appenddirname, s->appendfilename);
	if (exists(node, name))
		buf_printf(path, "/%s.manifest", s->appendfilename);
}

/* Returns true if the file has been written or put here while the server was stopped. Its change
 * time shows that even if it was copied with its times, unless chown -R has changed them all. */
static bool follows_stop(const struct node *node, const char *name)
{
	const struct timespec written = modified(node, name);
	struct timespec stopped;
	struct stat st;
	bool is_touched;

	return loader_wal_stopped_at(node->dir_fd, &stopped, &is_touched) &&
	       fstatat(node->dir_fd, name, &st, 0) == 0 &&
	       (is_before(&stopped, &written) || (!is_touched && is_before(&stopped, &st.st_ctim)));
}

/* Loads the file if it exists and nothing else takes precedence. */
static void consider(const struct node *node, const char *name, bool is_aof)
{
	const struct settings *s = &node->settings;

	if (!exists(node, name))
		return;
	if (loader_is_pending()) {
		log_warn("%s/%s is not loaded: %s takes precedence", node->dir, name,
			 loader.path.data);
	} else if (is_aof && !s->appendonly) {
		log_warn("%s/%s is not loaded: appendonly is no", node->dir, name);
	} else if (is_aof && s->is_from_redis && !s->is_given[SETTING_ID_appendonly]) {
		log_warn("%s/%s is not loaded: as in Redis, that takes appendonly yes in the "
			 "configuration",
			 node->dir, name);
	} else if (!s->appendonly || loader_wal_is_unused(node->dir_fd)) {
		if (is_aof)
			check_aof_age(node, name);
		buf_printf(&loader.path, "%s/%s", node->dir, name);
		if (name == s->appenddirname)
			select_manifest(node, &loader.path);
		buf_append(&loader.path, "", 1);
	} else if (!is_aof && precedes_save(node, name, LOG_DIR "/" WAL_RDB_ID_NAME)) {
		log_info("%s/%s is not loaded: the server has its own WAL", node->dir, name);
	} else if (follows_stop(node, name)) {
		/* It is a backup to restore, or Redis has used the directory meanwhile. */
		fatal(EX_CONFIG,
		      "%s/%s has changed since the server stopped, and %s/" LOG_DIR
		      " has data too. Move away the one that you do not want",
		      node->dir, name, node->dir);
	} else {
		log_warn("%s/%s is not loaded: the server has its own WAL; "
			 "to %s, use bulkheadctl import%s",
			 node->dir, name, is_aof ? "replace the data with it" : "load it",
			 is_aof ? " --flush" : "");
	}
}

static void roll_back(const struct node *node)
{
	const int err = loader_wal_roll_back(node->dir_fd);

	if (err != 0)
		fatal(EX_IOERR, "cannot discard the incomplete load in %s/" LOG_DIR ": %s",
		      node->dir, strerror(-err));
}

void loader_find(const struct node *node)
{
	roll_back(node);
	check_stale_wal(node);
	leave_wal(node);
	consider(node, node->settings.appenddirname, true);
	consider(node, node->settings.appendfilename, true);
	consider(node, node->settings.dbfilename, false);
	if (node->settings.appendonly && node->settings.rdb_on_save == RDB_ON_SAVE_NO &&
	    exists(node, node->settings.dbfilename))
		log_warn("SAVE and BGSAVE do not update %s/%s; if backups copy it, set rdb-on-save",
			 node->dir, node->settings.dbfilename);
	if (loader_is_pending() && cluster_mode(&node->settings).is_member)
		fatal(EX_CONFIG,
		      "a node with a node-id does not load %s: an old copy would bring deleted "
		      "data back on every peer. Move it away to get the data from the peers, or "
		      "start once without node-id and peers to load it",
		      loader.path.data);
}

void loader_open(const struct node *node)
{
	if (!loader_is_pending())
		return;
	const int err = logswitch_has_all() ? loader_wal_begin(node->dir_fd) : 0;

	if (err != 0)
		fatal(EX_CANTCREAT, "cannot create %s/" WAL_LOADING_PATH ": %s", node->dir,
		      strerror(-err));
	node->clock_page->import.is_loading = true;
}

static void refuse(const struct node *node, const char *why)
{
	log_error(
		"cannot load %s: %s. It is unchanged. Correct the cause, or move it away to start "
		"without it; bulkheadctl import then loads the readable part",
		loader.path.data, why);
	node->hooks->set_exit_code(node, EX_CONFIG);
	node->hooks->stop(node);
}

static int commit_wal(const struct node *node)
{
	return loader_wal_commit(node->dir_fd);
}

static void on_committed(const struct node *node, int err)
{
	if (err != 0) {
		refuse(node, strerror(-err));
		return;
	}
	log_info("loaded %s", loader.path.data);
	buf_free(&loader.path);
	nodepage_complete(node);
	node->clock_page->import.is_loading = false;
	if (!node->is_stopping)
		node->hooks->loaded(node);
}

static void on_death(const struct service *s)
{
	if (s->node->is_stopping)
		return;
	if (s->signal != 0)
		refuse(s->node, "the loader was killed");
	else if (s->exit_code != 0)
		refuse(s->node, "see the messages above");
	else if (crashes_total(s->node) != loader.crashes_before)
		refuse(s->node, "a process crashed during the load");
	else if (logswitch_has_all())
		disk_call(DISK_DATA, s->node, "completing the load", commit_wal, on_committed);
	else
		on_committed(s->node, 0);
}

const struct service_calls loader_calls = { .on_exit = on_death };

void loader_tick(const struct node *node)
{
	if (!loader_is_pending() || loader.is_started || node->is_stopping ||
	    !roles_are_serving(node))
		return;
	log_info("loading %s", loader.path.data);
	loader.crashes_before = crashes_total(node);
	loader.is_started = true;
	const struct launch launch = { .args = { "--dir", node->dir, "import", "--startup",
						 loader.path.data,
						 logswitch_has_all() ? "--await-wal" : NULL },
				       .in = FD_CLIENT,
				       .out = STDERR_FILENO };
	const int err = service_spawn(node, SERVICE_LOADER, &launch);

	if (err != 0)
		refuse(node, err == -ENOENT ? "bulkheadctl is not installed" : strerror(-err));
}

void loader_close(const struct node *node)
{
	if (!loader_is_pending())
		return;
	buf_free(&loader.path);
	roll_back(node);
}
