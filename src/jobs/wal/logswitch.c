#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/disk.h"

#include "jobs-local.h"

#define WITHOUT_LOG "appendonly = no\n"

enum { STATE_BITS = 8 };
/* Together with the wait for the processes, less than a proxy's patience with CONFIG SET. */
enum { SAVE_WAIT_MS = 3000 };

static uint64_t delay_end_ms; /* monotonic; 0: no change waits for a save */

static void publish_state(const struct node *node, enum logswitch_state state)
{
	atomic_store_explicit(nodepage_wal_state(node),
			      (uint64_t)logswitch.number << STATE_BITS | state,
			      memory_order_release);
}

static void set_state(const struct node *node, enum logswitch_state state)
{
	logswitch.state = state;
	logswitch.is_busy = false;
	publish_state(node, state);
}

/* The state stays as it is until `done` sets it. */
static void submit(const struct node *node, const char *what, disk_run_fn run, disk_done_fn done)
{
	BH_ASSERT(!logswitch.is_busy);
	logswitch.is_busy = true;
	disk_call(DISK_DATA, node, what, run, done);
}

/* ---- directories ---------------------------------------------------------------------------- */

static int remove_new(const struct node *node)
{
	return log_remove_new_dir(node->dir_fd);
}

static void on_removed(const struct node *node, int err)
{
	BH_ASSERT(logswitch.state == LOGSWITCH_ABANDONED);
	if (err != 0)
		log_warn("cannot remove %s/%s", node->dir, LOG_NEW_DIR);
	set_state(node, LOGSWITCH_OFF);
}

/* ---- the beginning -------------------------------------------------------------------------- */

/* 0 or a negative errno. */
static int make_new(const struct node *node)
{
	int fd = log_make_new_dir(node->dir_fd, node->shards);

	if (fd < 0)
		return fd;
	close(fd);
	logswitch.dir = LOG_NEW_DIR;
	return 0;
}

static void begin(const struct node *node)
{
	BH_ASSERT(logswitch.state == LOGSWITCH_OFF);
	logswitch.number++;
	logswitch.saved = 0;
	set_state(node, LOGSWITCH_BEGINS);
	log_info("enabling the WAL in %s/%s; the data is in memory only until every shard has a "
		 "checkpoint there",
		 node->dir, LOG_NEW_DIR);
}

static void on_prepared(const struct node *node, int err)
{
	if (err == 0) {
		begin(node);
	} else {
		set_state(node, LOGSWITCH_OFF);
		logswitch_give_up(-err);
	}
	logswitch_turn(node);
}

void logswitch_give_up(int error)
{
	bool is_beginning = logswitch.state == LOGSWITCH_BEGINS || logswitch.state == LOGSWITCH_OFF;

	if (!is_beginning || logswitch.error != 0)
		return;
	logswitch.error = error;
	log_error("cannot enable the WAL: %s; appendonly is reset to no, and the data remains "
		  "in memory only",
		  strerror(error));
}

void logswitch_set_back(const char *error)
{
	logswitch.is_set_back = false;
	if (error)
		log_warn("cannot reset appendonly yet: %s", error);
}

/* In one step, whatever there was before; a power failure leaves one or the other. Workers sync the
 * name before they say that it counts. */
static int make_it_count(const struct node *node)
{
	char name[LOG_NAME_BYTES];
	int err;

	if (renameat(node->dir_fd, LOG_NEW_DIR, node->dir_fd, LOG_DIR) == 0)
		return 0;
	/* The old WAL must never be named LOG_NEW_DIR, which a start after a crash removes. */
	loader_wal_retired_name(name);
	if (renameat(node->dir_fd, LOG_NEW_DIR, node->dir_fd, name) != 0)
		return -errno;
	if (renameat2(node->dir_fd, name, node->dir_fd, LOG_DIR, RENAME_EXCHANGE) != 0) {
		err = -errno;
		(void)renameat(node->dir_fd, name, node->dir_fd, LOG_NEW_DIR);
		return err;
	}
	loader_wal_log_retired(node->dir, name);
	return 0;
}

static int activate_wal(const struct node *node)
{
	const int err = make_it_count(node);

	if (err == 0)
		logswitch.dir = LOG_DIR;
	return err;
}

static void on_activated(const struct node *node, int err)
{
	BH_ASSERT(logswitch.state == LOGSWITCH_BEGINS);
	if (err != 0) {
		set_state(node, LOGSWITCH_BEGINS);
		logswitch_give_up(-err);
		return;
	}
	set_state(node, LOGSWITCH_WHOLE);
	log_info("all shards have a checkpoint: the WAL in %s/%s is now in effect", node->dir,
		 LOG_DIR);
	logfiles_answer_base(node);
}

bool logswitch_saved(const struct node *node, uint32_t shard)
{
	uint64_t all = node->shards == BH_SHARDS_MAX ? UINT64_MAX : (1ull << node->shards) - 1;

	if (logswitch.state != LOGSWITCH_BEGINS || logswitch.error != 0 || logswitch.is_busy)
		return logswitch.state == LOGSWITCH_WHOLE;
	logswitch.saved |= 1ull << shard;
	if (logswitch.saved != all)
		return false;
	/* For a supervisor that finds it so: whatever has the name now is not to be continued. */
	publish_state(node, LOGSWITCH_ENDS);
	submit(node, "renaming the new WAL", activate_wal, on_activated);
	return false;
}

/* ---- workers -------------------------------------------------------------------------------- */

static uint32_t number_now(void)
{
	return logswitch_is_on() ? logswitch.number : 0;
}

uint32_t logswitch_greet(const struct node *node, uint32_t shard, struct control_go *go)
{
	go->log = number_now();
	go->log_is_new = logswitch.state == LOGSWITCH_BEGINS;
	logfiles_forget(shard, role_status(node, ROLE_WORKER, shard).log != go->log);
	return go->log;
}

/* False: some have another log than they should. One that is held has none. */
static bool have_all_followed(const struct node *node)
{
	uint32_t number = number_now();

	for (uint32_t i = 0; i < node->shards; i++) {
		const struct role_status worker = role_status(node, ROLE_WORKER, i);

		if (worker.state == SLOT_HELD)
			continue;
		if (worker.state != SLOT_UP)
			return false;
		if (worker.log == number)
			continue;
		log_info("worker %u (pid %d, generation %u): restarting %s a WAL", i,
			 (int)worker.pid, worker.generation, number != 0 ? "with" : "without");
		worker_restart(node, i, false);
		return false;
	}
	return true;
}

/* ---- the states ----------------------------------------------------------------------------- */

static void follow_setting(const struct node *node)
{
	bool is_wanted = node->settings.appendonly;

	if (!is_wanted)
		logswitch.error = 0;
	if (is_wanted && logswitch.state == LOGSWITCH_OFF && logswitch.error == 0)
		submit(node, "creating the WAL directories", make_new, on_prepared);
	if (logswitch.error != 0 && !logswitch.is_set_back) {
		logswitch.is_set_back = true;
		node->hooks->change_settings(node, WITHOUT_LOG, strlen(WITHOUT_LOG));
	}
	if (!is_wanted && logswitch.state == LOGSWITCH_BEGINS) {
		set_state(node, LOGSWITCH_ABANDONED);
	} else if (!is_wanted && logswitch.state == LOGSWITCH_WHOLE) {
		set_state(node, LOGSWITCH_ENDS);
	}
}

static struct conflict judge(const struct node *node, bool appendonly)
{
	return operations_judge(node, appendonly ? OPERATION_WAL_ENABLE : OPERATION_WAL_DISABLE);
}

static bool awaits_save(const struct node *node, bool appendonly)
{
	const struct conflict conflict = judge(node, appendonly);

	return appendonly != node->settings.appendonly && conflict.why &&
	       conflict.rival == OPERATION_SAVE_REQUEST;
}

bool logswitch_delays_change(const struct node *node, bool appendonly)
{
	const uint64_t now_ms = clock_mono_ms();

	if (delay_end_ms == 0)
		delay_end_ms = now_ms + SAVE_WAIT_MS;
	if (now_ms >= delay_end_ms || !awaits_save(node, appendonly))
		delay_end_ms = 0;
	return logswitch_has_delayed_change();
}

bool logswitch_has_delayed_change(void)
{
	return delay_end_ms != 0;
}

const char *logswitch_refusal(const struct node *node, bool appendonly)
{
	static char text[128];

	if (appendonly == node->settings.appendonly)
		return NULL;
	const struct conflict conflict = judge(node, appendonly);

	if (conflict.verdict != CONFLICT_REFUSE && !awaits_save(node, appendonly))
		return NULL;
	snprintf(text, sizeof(text), "appendonly cannot change now: %s", conflict.why);
	return text;
}

void logswitch_turn(const struct node *node)
{
	if (logswitch.is_busy || judge(node, node->settings.appendonly).why)
		return;
	follow_setting(node);
	if (logswitch.is_busy || !have_all_followed(node))
		return;
	if (logswitch.state == LOGSWITCH_ENDS) {
		log_info("the WAL is off; %s/%s stays in place until a save replaces it", node->dir,
			 LOG_DIR);
		set_state(node, LOGSWITCH_OFF);
	} else if (logswitch.state == LOGSWITCH_ABANDONED) {
		submit(node, "removing the incomplete WAL", remove_new, on_removed);
	}
}

/* ---- the start of the server ---------------------------------------------------------------- */

/* Nobody writes a log now, so what was to be done when the last one has gone is done here. */
static void go_on(const struct node *node)
{
	uint64_t word = atomic_load_explicit(nodepage_wal_state(node), memory_order_acquire);
	bool is_wanted = node->settings.appendonly;
	int err = 0;

	logswitch.number = (uint32_t)(word >> STATE_BITS);
	logswitch.state = word & ((1u << STATE_BITS) - 1);
	if (is_wanted && logswitch.state == LOGSWITCH_WHOLE &&
	    log_count_shards(node->dir_fd) == node->shards)
		return;
	set_state(node, LOGSWITCH_OFF);
	if (is_wanted && node->settings.archive[0])
		fatal(EX_CONFIG,
		      "cannot archive before the first checkpoint is complete: start once "
		      "without archive");
	if (is_wanted)
		err = make_new(node);
	if (err != 0)
		fatal(EX_CANTCREAT, "cannot prepare the WAL directories in %s: %s", node->dir,
		      strerror(-err));
	if (is_wanted)
		begin(node);
}

void logswitch_open(const struct node *node)
{
	(void)log_remove_new_dir(node->dir_fd); /* of a log that never counted */
	if (node->is_adopted) {
		go_on(node);
		return;
	}
	logswitch.number = 1;
	set_state(node, node->settings.appendonly ? LOGSWITCH_WHOLE : LOGSWITCH_OFF);
}
