#include "wal/logswitch.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/disk.h"

#include "loader_wal.h"
#include "operations/operations.h"
#include "process/roles.h"
#include "wal/logfiles.h"

#define WITHOUT_LOG "appendonly = no\n"

enum { STATE_BITS = 8 };
/* Together with the wait for the processes, less than a proxy's patience with CONFIG SET. */
enum { SAVE_WAIT_MS = 3000 };

static uint64_t delay_end_ms; /* monotonic; 0: no change waits for a save */

/* The job that leads to the next state; there is at most one. */
static struct {
	struct disk_job job;
	struct supervisor *sup;
} step;

static void publish_state(struct supervisor *sup, enum logswitch_state state)
{
	atomic_store_explicit(&sup->segments.node_map->log,
			      (uint64_t)sup->log.number << STATE_BITS | state,
			      memory_order_release);
}

static void set_state(struct supervisor *sup, enum logswitch_state state)
{
	sup->log.state = state;
	sup->log.is_busy = false;
	publish_state(sup, state);
}

/* The state stays as it is until `done` sets it. */
static void submit(struct supervisor *sup, const char *what, int (*run)(struct disk_job *job),
		   void (*done)(struct disk_job *job, int err))
{
	BH_ASSERT(!sup->log.is_busy);
	sup->log.is_busy = true;
	step.sup = sup;
	step.job = (struct disk_job){ .what = what, .run = run, .done = done };
	disk_submit(DISK_DATA, &step.job);
}

/* ---- directories ---------------------------------------------------------------------------- */

static int remove_new(struct disk_job *job)
{
	(void)job;
	return log_remove_new_dir(step.sup->node.dir_fd);
}

static void on_removed(struct disk_job *job, int err)
{
	(void)job;
	BH_ASSERT(step.sup->log.state == LOGSWITCH_ABANDONED);
	if (err != 0)
		log_warn("cannot remove %s/%s", step.sup->node.dir, LOG_NEW_DIR);
	set_state(step.sup, LOGSWITCH_OFF);
}

/* ---- the beginning -------------------------------------------------------------------------- */

/* 0 or a negative errno. */
static int make_new(const struct supervisor *sup)
{
	int fd = log_make_new_dir(sup->node.dir_fd, sup->node.shards);

	if (fd < 0)
		return fd;
	close(fd);
	logswitch_set_dir(LOG_NEW_DIR);
	return 0;
}

static void begin(struct supervisor *sup)
{
	BH_ASSERT(sup->log.state == LOGSWITCH_OFF);
	sup->log.number++;
	sup->log.saved = 0;
	set_state(sup, LOGSWITCH_BEGINS);
	log_info("enabling the WAL in %s/%s; the data is in memory only until every shard has a "
		 "checkpoint there",
		 sup->node.dir, LOG_NEW_DIR);
}

static int prepare_wal(struct disk_job *job)
{
	(void)job;
	return make_new(step.sup);
}

static void on_prepared(struct disk_job *job, int err)
{
	(void)job;
	if (err == 0) {
		begin(step.sup);
	} else {
		set_state(step.sup, LOGSWITCH_OFF);
		logswitch_give_up(step.sup, -err);
	}
	logswitch_turn(step.sup);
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
static int make_it_count(const struct supervisor *sup)
{
	char name[LOG_NAME_BYTES];
	int err;

	if (renameat(sup->node.dir_fd, LOG_NEW_DIR, sup->node.dir_fd, LOG_DIR) == 0)
		return 0;
	/* The old WAL must never be named LOG_NEW_DIR, which a start after a crash removes. */
	loader_wal_retired_name(name);
	if (renameat(sup->node.dir_fd, LOG_NEW_DIR, sup->node.dir_fd, name) != 0)
		return -errno;
	if (renameat2(sup->node.dir_fd, name, sup->node.dir_fd, LOG_DIR, RENAME_EXCHANGE) != 0) {
		err = -errno;
		(void)renameat(sup->node.dir_fd, name, sup->node.dir_fd, LOG_NEW_DIR);
		return err;
	}
	loader_wal_log_retired(sup->node.dir, name);
	return 0;
}

static int activate_wal(struct disk_job *job)
{
	const int err = make_it_count(step.sup);

	(void)job;
	if (err == 0)
		logswitch_set_dir(LOG_DIR);
	return err;
}

static void on_activated(struct disk_job *job, int err)
{
	struct supervisor *sup = step.sup;

	(void)job;
	BH_ASSERT(sup->log.state == LOGSWITCH_BEGINS);
	if (err != 0) {
		set_state(sup, LOGSWITCH_BEGINS);
		logswitch_give_up(sup, -err);
		return;
	}
	set_state(sup, LOGSWITCH_WHOLE);
	log_info("all shards have a checkpoint: the WAL in %s/%s is now in effect", sup->node.dir,
		 LOG_DIR);
	logfiles_answer_base(sup);
}

bool logswitch_saved(struct slot *worker)
{
	struct supervisor *sup = worker->sup;
	uint64_t all =
		sup->node.shards == BH_SHARDS_MAX ? UINT64_MAX : (1ull << sup->node.shards) - 1;

	if (sup->log.state != LOGSWITCH_BEGINS || sup->log.error != 0 || sup->log.is_busy)
		return sup->log.state == LOGSWITCH_WHOLE;
	sup->log.saved |= 1ull << worker->index;
	if (sup->log.saved != all)
		return false;
	/* For a supervisor that finds it so: whatever has the name now is not to be continued. */
	publish_state(sup, LOGSWITCH_ENDS);
	submit(sup, "renaming the new WAL", activate_wal, on_activated);
	return false;
}

/* ---- workers -------------------------------------------------------------------------------- */

static uint32_t number_now(const struct supervisor *sup)
{
	return logswitch_is_on(sup) ? sup->log.number : 0;
}

void logswitch_greet(struct slot *worker, struct control_go *go)
{
	if (worker->log != number_now(worker->sup))
		logfiles_forget_lock(worker);
	worker->log = go->log = number_now(worker->sup);
	go->log_is_new = worker->sup->log.state == LOGSWITCH_BEGINS;
	worker->awaits_base = false;
}

/* False: some have another log than they should. One that is held has none. */
static bool have_all_followed(struct supervisor *sup)
{
	uint32_t number = number_now(sup);

	for (uint32_t i = 0; i < sup->node.shards; i++) {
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
	bool is_wanted = sup->node.settings.appendonly;

	if (!is_wanted)
		sup->log.error = 0;
	if (is_wanted && sup->log.state == LOGSWITCH_OFF && sup->log.error == 0)
		submit(sup, "creating the WAL directories", prepare_wal, on_prepared);
	if (sup->log.error != 0 && !sup->log.is_set_back) {
		sup->log.is_set_back = true;
		sup->node.hooks->change_settings(&sup->node, WITHOUT_LOG, strlen(WITHOUT_LOG));
	}
	if (!is_wanted && sup->log.state == LOGSWITCH_BEGINS) {
		set_state(sup, LOGSWITCH_ABANDONED);
	} else if (!is_wanted && sup->log.state == LOGSWITCH_WHOLE) {
		set_state(sup, LOGSWITCH_ENDS);
	}
}

static struct conflict judge(const struct supervisor *sup, bool appendonly)
{
	return operations_judge(sup, appendonly ? OPERATION_WAL_ENABLE : OPERATION_WAL_DISABLE);
}

static bool awaits_save(const struct supervisor *sup, bool appendonly)
{
	const struct conflict conflict = judge(sup, appendonly);

	return appendonly != sup->node.settings.appendonly && conflict.why &&
	       conflict.rival == OPERATION_SAVE_REQUEST;
}

bool logswitch_delays_change(const struct supervisor *sup, bool appendonly)
{
	const uint64_t now_ms = clock_mono_ms();

	if (delay_end_ms == 0)
		delay_end_ms = now_ms + SAVE_WAIT_MS;
	if (now_ms >= delay_end_ms || !awaits_save(sup, appendonly))
		delay_end_ms = 0;
	return logswitch_has_delayed_change();
}

bool logswitch_has_delayed_change(void)
{
	return delay_end_ms != 0;
}

const char *logswitch_refusal(const struct supervisor *sup, bool appendonly)
{
	static char text[128];

	if (appendonly == sup->node.settings.appendonly)
		return NULL;
	const struct conflict conflict = judge(sup, appendonly);

	if (conflict.verdict != CONFLICT_REFUSE && !awaits_save(sup, appendonly))
		return NULL;
	snprintf(text, sizeof(text), "appendonly cannot change now: %s", conflict.why);
	return text;
}

void logswitch_turn(struct supervisor *sup)
{
	if (sup->log.is_busy || judge(sup, sup->node.settings.appendonly).why)
		return;
	follow_setting(sup);
	if (sup->log.is_busy || !have_all_followed(sup))
		return;
	if (sup->log.state == LOGSWITCH_ENDS) {
		log_info("the WAL is off; %s/%s stays in place until a save replaces it",
			 sup->node.dir, LOG_DIR);
		set_state(sup, LOGSWITCH_OFF);
	} else if (sup->log.state == LOGSWITCH_ABANDONED) {
		submit(sup, "removing the incomplete WAL", remove_new, on_removed);
	}
}

/* ---- the start of the server ---------------------------------------------------------------- */

/* Nobody writes a log now, so what was to be done when the last one has gone is done here. */
static void go_on(struct supervisor *sup)
{
	uint64_t word = atomic_load_explicit(&sup->segments.node_map->log, memory_order_acquire);
	bool is_wanted = sup->node.settings.appendonly;
	int err = 0;

	sup->log.number = (uint32_t)(word >> STATE_BITS);
	sup->log.state = word & ((1u << STATE_BITS) - 1);
	if (is_wanted && sup->log.state == LOGSWITCH_WHOLE &&
	    log_count_shards(sup->node.dir_fd) == sup->node.shards)
		return;
	set_state(sup, LOGSWITCH_OFF);
	if (is_wanted && sup->node.settings.archive[0])
		fatal(EX_CONFIG,
		      "cannot archive before the first checkpoint is complete: start once "
		      "without archive");
	if (is_wanted)
		err = make_new(sup);
	if (err != 0)
		fatal(EX_CANTCREAT, "cannot prepare the WAL directories in %s: %s", sup->node.dir,
		      strerror(-err));
	if (is_wanted)
		begin(sup);
}

void logswitch_open(struct supervisor *sup)
{
	(void)log_remove_new_dir(sup->node.dir_fd); /* of a log that never counted */
	if (sup->node.is_adopted) {
		go_on(sup);
		return;
	}
	sup->log.number = 1;
	set_state(sup, sup->node.settings.appendonly ? LOGSWITCH_WHOLE : LOGSWITCH_OFF);
}
