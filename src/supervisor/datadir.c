
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/admin.h"
#include "bulkhead/ipc/export.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/fdstore.h"
#include "bulkhead/supervisor/inherit.h"

#include "systemd/systemd-local.h"

enum { LOCK_MS = 2000, LOCK_LOOK_US = 5000 };

/* Whose number the file has; 0: nobody's. */
static pid_t read_holder(const struct supervisor *sup)
{
	char text[32] = "";

	return pread(sup->lock_fd, text, sizeof(text) - 1, 0) > 0 ? (pid_t)atoi(text) : 0;
}

/* flock() belongs to the open file and ends with the last process that has it open. Roles never do,
 * but each does for a moment between its fork and its exec: if the supervisor was killed just then,
 * its number is that of no process, and the lock is free soon. */
static bool has_lock(const struct supervisor *sup)
{
	uint64_t begun_ms = clock_mono_ms();

	while (flock(sup->lock_fd, LOCK_EX | LOCK_NB) != 0) {
		pid_t holder;

		if (errno != EWOULDBLOCK)
			fatal(EX_OSERR, "cannot lock %s/%s: %m", sup->node.dir, SERVER_LOCK_NAME);
		holder = read_holder(sup);
		if (holder <= 0 || kill(holder, 0) == 0 || errno != ESRCH ||
		    clock_mono_ms() - begun_ms > LOCK_MS)
			return false;
		usleep(LOCK_LOOK_US);
	}
	return true;
}

static bool is_read_only(void)
{
	return access(".", W_OK) != 0 && (errno == EROFS || errno == EACCES);
}

/* Such a server writes no file, so it needs no lock. */
static bool is_pure_cache(const struct settings *s)
{
	return !s->appendonly && !settings_has_save_points(s) && !s->replicaof[0] &&
	       access(LOG_DIR, F_OK) != 0;
}

static _Noreturn void refuse_lock(const struct supervisor *sup, int error)
{
	fatal(EX_CANTCREAT, "cannot open %s/%s: %s%s%s", sup->node.dir, SERVER_LOCK_NAME,
	      strerror(error), unit_write_hint(error),
	      is_read_only()
		      ? "; only a cache runs in a read-only directory: one with appendonly no, "
			"save \"\", no replicaof and no old " LOG_DIR " directory"
		      : "");
}

static void take_lock(struct supervisor *sup)
{
	sup->lock_fd = fdstore_take(SERVER_LOCK_NAME);
	if (sup->lock_fd >= 0)
		return; /* an upgrade: this process holds it already */
	sup->lock_fd = openat(sup->node.dir_fd, SERVER_LOCK_NAME,
			      O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (sup->lock_fd < 0)
		refuse_lock(sup, errno);
	if (!has_lock(sup)) {
		if (read_holder(sup) == 0)
			fatal(EX_TEMPFAIL,
			      "the directory %s is in use by another bulkheadd, "
			      "a restore or an export",
			      sup->node.dir);
		fatal(EX_TEMPFAIL, "the directory %s is in use by another bulkheadd (pid %d)",
		      sup->node.dir, (int)read_holder(sup));
	}
	sup->node.is_after_crash = read_holder(sup) != 0; /* it is emptied at an orderly end */
	if (ftruncate(sup->lock_fd, 0) != 0 || dprintf(sup->lock_fd, "%d\n", (int)getpid()) < 0)
		log_warn("%s/%s cannot be written: %m", sup->node.dir, SERVER_LOCK_NAME);
}

void datadir_open(struct supervisor *sup)
{
	const char *dir = sup->node.settings.dir;

	if (mkdir(dir, 0750) != 0 && errno != EEXIST)
		fatal(EX_CANTCREAT, "cannot create the directory %s: %m%s", dir,
		      unit_write_hint(errno));
	/* Core dumps and relative names in the configuration belong there too. */
	if (chdir(dir) != 0 || !getcwd(sup->node.dir, sizeof(sup->node.dir)))
		fatal(EX_CANTCREAT, "cannot enter the directory %s: %m%s", dir,
		      unit_write_hint(errno));
	sup->node.dir_fd = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (sup->node.dir_fd < 0)
		fatal(EX_CANTCREAT, "cannot open the directory %s: %m", sup->node.dir);
	sup->lock_fd = -1;
	sup->node.is_dir_read_only =
		!fdstore_is_from_upgrade() && is_read_only() && is_pure_cache(&sup->node.settings);
	if (sup->node.is_dir_read_only) {
		log_warn("%s is not writable: bulkheadctl cannot reach this server, and nothing "
			 "can be saved. Signals and admin-port work; for more, set dir",
			 sup->node.dir);
		return;
	}
	take_lock(sup);
	inherit_note(SERVER_LOCK_NAME, sup->lock_fd);
}

void datadir_mark_partial(const struct supervisor *sup)
{
	if (cluster_mode(&sup->node.settings).has_all_keys)
		(void)unlinkat(sup->node.dir_fd, EXPORT_PARTIAL_MARK_NAME, 0);
	else if (mknodat(sup->node.dir_fd, EXPORT_PARTIAL_MARK_NAME, S_IFREG | 0640, 0) != 0 &&
		 errno != EEXIST)
		log_warn("cannot create %s/" EXPORT_PARTIAL_MARK_NAME ": %m", sup->node.dir);
}

void datadir_write_pid(const struct supervisor *sup)
{
	const char *path = sup->node.settings.pidfile;
	int fd;

	/* An upgrade keeps the process id, and must work on a read-only disk. */
	if (path[0] == '\0' || (fdstore_is_from_upgrade() && access(path, F_OK) == 0))
		return;
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOCTTY, 0644);
	if (fd < 0 || dprintf(fd, "%d\n", (int)getpid()) < 0)
		fatal(EX_CANTCREAT, "cannot write the pid file %s: %m%s", path,
		      unit_write_hint(errno));
	close(fd);
}

void datadir_close(struct supervisor *sup)
{
	if (sup->node.settings.pidfile[0] != '\0' && unlink(sup->node.settings.pidfile) != 0)
		log_warn("cannot remove the pid file %s: %m", sup->node.settings.pidfile);
	/* The lock file stays: removing it would let two servers hold two files of that name. */
	if (sup->lock_fd >= 0 && ftruncate(sup->lock_fd, 0) != 0)
		log_debug("%s: %m", SERVER_LOCK_NAME);
	if (sup->lock_fd >= 0)
		close(sup->lock_fd);
	close(sup->node.dir_fd);
}
