#include "wal/logswitch.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"

#include "config/settings_sync.h"
#include "process/roles.h"
#include "wal/logfiles.h"

#define WITHOUT_LOG "appendonly = no\n"

enum { STATE_BITS = 8 };

static void set_state(struct supervisor *sup, enum logswitch_state state)
{
	sup->log.state = state;
	atomic_store_explicit(&sup->segments.node_map->log,
			      (uint64_t)sup->log.number << STATE_BITS | state,
			      memory_order_release);
}

bool logswitch_is_on(const struct supervisor *sup)
{
	return sup->log.state == LOGSWITCH_BEGINS || sup->log.state == LOGSWITCH_WHOLE;
}

bool logswitch_has_all(const struct supervisor *sup)
{
	return sup->log.state == LOGSWITCH_WHOLE;
}

bool logswitch_has_shard(const struct slot *worker)
{
	const struct supervisor *sup = worker->sup;

	return logswitch_has_all(sup) ||
	       (sup->log.state == LOGSWITCH_BEGINS && (sup->log.saved >> worker->index & 1) != 0);
}

const char *logswitch_dir(const struct supervisor *sup)
{
	bool is_new = sup->log.state == LOGSWITCH_BEGINS || sup->log.state == LOGSWITCH_ABANDONED;

	return is_new ? LOG_NEW_DIR : LOG_DIR;
}

/* ---- directories ---------------------------------------------------------------------------- */

static void make_aside_name(char name[LOG_NAME_BYTES])
{
	uint64_t now_ms = clock_real_ms();
	time_t now = (time_t)(now_ms / 1000);
	struct tm tm;
	char date[32];

	gmtime_r(&now, &tm);
	strftime(date, sizeof(date), "%Y%m%dT%H%M%S", &tm);
	snprintf(name, LOG_NAME_BYTES, LOG_OLD_PREFIX "%s.%03uZ", date, (unsigned)(now_ms % 1000));
}

static void report_aside(const struct supervisor *sup, const char *name)
{
	log_warn("the old WAL is kept in %s/%s and will not be loaded: remove it or, to restore "
		 "that data, rename it to " LOG_DIR " while the server is stopped",
		 sup->dir, name);
}

/* It holds somebody's data, so it is not removed, and no start reads it by mistake. 0 or a negative
 * errno. */
static int put_aside(const struct supervisor *sup)
{
	char name[LOG_NAME_BYTES];

	make_aside_name(name);
	if (renameat(sup->dir_fd, LOG_DIR, sup->dir_fd, name) != 0)
		return errno == ENOENT ? 0 : -errno;
	report_aside(sup, name);
	return 0;
}

/* Frees what may be many gigabytes. This process has a clock to keep, so a child does it. That dies
 * with its parent, and holds nothing for which the next supervisor would wait. */
static pid_t remove_in_background(const struct supervisor *sup)
{
	pid_t supervisor = getpid(), pid = fork();

	if (pid != 0)
		return pid;
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != supervisor || dup2(sup->dir_fd, STDIN_FILENO) < 0 ||
	    close_range(STDERR_FILENO + 1, ~0u, 0) != 0)
		_exit(EX_TEMPFAIL);
	_exit(log_remove_new_dir(STDIN_FILENO) == 0 ? EX_OK : EX_IOERR);
}

/* True: nothing is left, or nothing can be done about it now. */
static bool remove_new(struct supervisor *sup)
{
	int status = 0;

	if (sup->log.remover == 0) {
		sup->log.remover = remove_in_background(sup);
		if (sup->log.remover > 0)
			return false;
		log_warn("cannot remove %s/%s: %m", sup->dir, LOG_NEW_DIR);
	} else if (waitpid(sup->log.remover, &status, WNOHANG) == 0) {
		return false;
	} else if (status != 0) {
		log_warn("cannot remove %s/%s", sup->dir, LOG_NEW_DIR);
	}
	sup->log.remover = 0;
	return true;
}

/* ---- the beginning -------------------------------------------------------------------------- */

/* 0 or a negative errno. */
static int begin(struct supervisor *sup)
{
	int fd = log_make_new_dir(sup->dir_fd, sup->shards);

	if (fd < 0)
		return fd;
	close(fd);
	sup->log.number++;
	sup->log.saved = 0;
	set_state(sup, LOGSWITCH_BEGINS);
	log_info("enabling the WAL in %s/%s; the data is in memory only until every shard has a "
		 "checkpoint there",
		 sup->dir, LOG_NEW_DIR);
	return 0;
}

void logswitch_give_up(struct supervisor *sup, int error)
{
	bool is_beginning = sup->log.state == LOGSWITCH_BEGINS || sup->log.state == LOGSWITCH_OFF;

	if (!is_beginning || sup->log.error != 0)
		return;
	sup->log.error = error;
	log_error("cannot enable the WAL: %s; appendonly is reset to no, and the data remains "
		  "in memory only",
		  strerror(error));
}

void logswitch_set_back(struct supervisor *sup, const char *error)
{
	sup->log.is_set_back = false;
	if (error)
		log_warn("cannot reset appendonly yet: %s", error);
}

/* In one step, whatever there was before; a power failure leaves one or the other. Workers sync the
 * name before they say that it counts. */
static int make_it_count(struct supervisor *sup)
{
	char name[LOG_NAME_BYTES];
	int err;

	if (renameat(sup->dir_fd, LOG_NEW_DIR, sup->dir_fd, LOG_DIR) == 0)
		return 0;
	/* The old WAL must never be named LOG_NEW_DIR, which a start after a crash removes. */
	make_aside_name(name);
	if (renameat(sup->dir_fd, LOG_NEW_DIR, sup->dir_fd, name) != 0)
		return -errno;
	if (renameat2(sup->dir_fd, name, sup->dir_fd, LOG_DIR, RENAME_EXCHANGE) != 0) {
		err = -errno;
		(void)renameat(sup->dir_fd, name, sup->dir_fd, LOG_NEW_DIR);
		return err;
	}
	report_aside(sup, name);
	return 0;
}

bool logswitch_saved(struct slot *worker)
{
	struct supervisor *sup = worker->sup;
	uint64_t all = sup->shards == BH_SHARDS_MAX ? UINT64_MAX : (1ull << sup->shards) - 1;
	int err;

	if (sup->log.state != LOGSWITCH_BEGINS || sup->log.error != 0)
		return sup->log.state == LOGSWITCH_WHOLE;
	sup->log.saved |= 1ull << worker->index;
	if (sup->log.saved != all)
		return false;
	/* For a supervisor that finds it so: whatever has the name now is not to be read. */
	set_state(sup, LOGSWITCH_ENDS);
	err = make_it_count(sup);
	if (err != 0) {
		set_state(sup, LOGSWITCH_BEGINS);
		logswitch_give_up(sup, -err);
		return false;
	}
	set_state(sup, LOGSWITCH_WHOLE);
	log_info("all shards have a checkpoint: the WAL in %s/%s is now in effect", sup->dir,
		 LOG_DIR);
	logfiles_answer_base(sup);
	return true;
}

/* ---- workers -------------------------------------------------------------------------------- */

static uint32_t number_now(const struct supervisor *sup)
{
	return logswitch_is_on(sup) ? sup->log.number : 0;
}

void logswitch_greet(struct slot *worker, struct control_go *go)
{
	worker->log = go->log = number_now(worker->sup);
	go->log_is_new = worker->sup->log.state == LOGSWITCH_BEGINS;
	worker->awaits_base = false;
}

/* False: some have another log than they should. One that is held has none. */
static bool have_all_followed(struct supervisor *sup)
{
	uint32_t number = number_now(sup);

	for (uint32_t i = 0; i < sup->shards; i++) {
		struct slot *worker = &sup->worker[i];

		if (worker->policy.state == SLOT_HELD)
			continue;
		if (worker->policy.state != SLOT_UP)
			return false;
		if (worker->log == number)
			continue;
		log_info("%s: restarting %s a WAL", slot_label(worker),
			 number != 0 ? "with" : "without");
		slot_event(worker, SLOT_RESTART);
		return false;
	}
	return true;
}

/* ---- the states ----------------------------------------------------------------------------- */

static void follow_setting(struct supervisor *sup)
{
	bool is_wanted = sup->settings.appendonly;
	int err;

	if (!is_wanted)
		sup->log.error = 0;
	if (is_wanted && sup->log.state == LOGSWITCH_OFF && sup->log.error == 0) {
		err = begin(sup);
		if (err != 0)
			logswitch_give_up(sup, -err);
	}
	if (sup->log.error != 0 && !sup->log.is_set_back) {
		sup->log.is_set_back = true;
		settings_sync_change(sup, WITHOUT_LOG, strlen(WITHOUT_LOG));
	}
	if (!is_wanted && sup->log.state == LOGSWITCH_BEGINS) {
		set_state(sup, LOGSWITCH_ABANDONED);
	} else if (!is_wanted && sup->log.state == LOGSWITCH_WHOLE) {
		set_state(sup, LOGSWITCH_ENDS);
	}
}

void logswitch_turn(struct supervisor *sup)
{
	int err;

	if (sup->is_stopping || sup->loader)
		return;
	follow_setting(sup);
	if (!have_all_followed(sup))
		return;
	if (sup->log.state == LOGSWITCH_ENDS) {
		err = put_aside(sup);
		if (err != 0)
			log_error("cannot rename the disabled WAL %s/%s, so the next start with "
				  "appendonly = yes will load its stale data: %s",
				  sup->dir, LOG_DIR, strerror(-err));
		set_state(sup, LOGSWITCH_OFF);
	} else if (sup->log.state == LOGSWITCH_ABANDONED && remove_new(sup)) {
		set_state(sup, LOGSWITCH_OFF);
	}
}

/* ---- the start of the server ---------------------------------------------------------------- */

/* Nobody writes a log now, so what was to be done when the last one has gone is done here. */
static void go_on(struct supervisor *sup)
{
	uint64_t word = atomic_load_explicit(&sup->segments.node_map->log, memory_order_acquire);
	bool is_wanted = sup->settings.appendonly;
	int err = 0;

	sup->log.number = (uint32_t)(word >> STATE_BITS);
	sup->log.state = word & ((1u << STATE_BITS) - 1);
	if (is_wanted && sup->log.state == LOGSWITCH_WHOLE &&
	    log_count_shards(sup->dir_fd) == sup->shards)
		return;
	if (sup->log.state == LOGSWITCH_WHOLE || sup->log.state == LOGSWITCH_ENDS)
		err = put_aside(sup);
	set_state(sup, LOGSWITCH_OFF);
	if (is_wanted && sup->settings.archive[0])
		fatal(EX_CONFIG,
		      "cannot archive before the first checkpoint is complete: start once "
		      "without archive");
	if (err == 0 && is_wanted)
		err = begin(sup);
	if (err != 0)
		fatal(EX_CANTCREAT, "cannot prepare the WAL directories in %s: %s", sup->dir,
		      strerror(-err));
}

void logswitch_open(struct supervisor *sup)
{
	(void)log_remove_new_dir(sup->dir_fd); /* of a log that never counted */
	if (sup->is_adopted) {
		go_on(sup);
		return;
	}
	sup->log.number = 1;
	set_state(sup, sup->settings.appendonly ? LOGSWITCH_WHOLE : LOGSWITCH_OFF);
	if (!sup->settings.appendonly && log_count_shards(sup->dir_fd) > 0)
		log_warn("the data in %s/%s is not loaded because appendonly is no; start with "
			 "appendonly = yes to load it",
			 sup->dir, LOG_DIR);
}
