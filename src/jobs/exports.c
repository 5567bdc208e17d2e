/*
 * Starts exporters and sees them end. What they write, and from where on, is between them and the
 * proxy that has asked; this process only knows whether one is there, and how it ended.
 */
#include "exports.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/ipc/export.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/notify.h"

#include "loader_wal.h"
#include "operations/operations.h"
#include "process/roles.h"
#include "process/spawn.h"
#include "snapshots.h"
#include "upgrade/state.h"
#include "wal/logswitch_state.h"

#define NEW_LOG "ERR RDB export requires a complete first checkpoint; try again later"

enum {
	RELAY_BYTES = 2 << 20, /* of the proxy that passes the file on */
};

struct exports {
	/* At the stop of a member: finds out whether anything was ever written to its WAL. */
	struct disk_job inspection;
	enum { WAL_UNKNOWN, WAL_INSPECTED, WAL_UNUSED, WAL_USED } wal;
	struct supervisor *sup;
	const struct slot *client_of; /* the proxy that asked for this exporter */
	uint32_t client_generation;
	struct child child;
	int hold; /* closed at the other end when the exporter has its files; -1: it has them */
	ev_io opened;
	uint64_t saves;   /* as in struct control_export */
	uint64_t changes; /* of all shards when it was started; the file has at least these */
	bool is_snapshot; /* the exporter reads the files of snapshots.c */
	bool is_cancelled;
	bool is_last; /* it writes dbfilename after the workers have stopped */
};

static struct node_exports *words(const struct exports *x)
{
	return &x->sup->node.clock_page->exports;
}

bool exports_hold_files(const struct supervisor *sup)
{
	return sup->exports->hold >= 0;
}

pid_t exports_pid(const struct supervisor *sup)
{
	return sup->exports->child.pid;
}

bool exports_has_client(const struct supervisor *sup)
{
	const struct exports *x = sup->exports;

	return x->child.pid != 0 && x->saves == 0 && !x->is_snapshot && !x->is_last;
}

uint64_t exports_buffer_bytes(const struct supervisor *sup)
{
	const uint64_t most = pool_limit(POOL_EXPORT, sup->node.clock_page->memory.limit) / 2;
	const uint64_t bytes = exports_pid(sup) != 0 ? RELAY_BYTES : 0;

	return bytes < most ? bytes : most;
}

/* ---- the end -------------------------------------------------------------------------------- */

static void release_files(struct exports *x)
{
	if (x->hold < 0)
		return;
	ev_io_stop(x->sup->node.loop, &x->opened);
	close(x->hold);
	x->hold = -1;
}

static void on_opened(struct ev_loop *loop, ev_io *w, int events)
{
	(void)loop;
	(void)events;
	release_files(w->data);
}

static void note_end(struct exports *x, bool is_good)
{
	struct node_exports *n = words(x);

	atomic_fetch_add_explicit(is_good ? &n->done : &n->failed, 1, memory_order_relaxed);
	if (x->saves != 0) {
		atomic_store_explicit(&n->has_failed, !is_good, memory_order_relaxed);
		if (is_good) {
			atomic_store_explicit(&n->saved_ms, clock_real_ms(), memory_order_relaxed);
			x->sup->node.clock_page->snapshots.changes = x->changes;
		}
		atomic_fetch_add_explicit(&n->saves, is_good, memory_order_relaxed);
		atomic_store_explicit(&n->tried_saves, x->saves, memory_order_release);
	}
	atomic_store_explicit(&n->begun_ms, 0, memory_order_release);
}

/* The exporter needs its proxy until it has the end of the WAL. */
static bool has_lost_proxy(const struct exports *x)
{
	return x->client_of->policy.state != SLOT_UP ||
	       x->client_of->generation != x->client_generation;
}

static void on_death(void *owner, const siginfo_t *info)
{
	struct exports *x = owner;
	bool is_good;

	is_good = info->si_code == CLD_EXITED && info->si_status == 0;
	if (info->si_code != CLD_EXITED && !x->is_cancelled)
		log_error("the exporter (pid %d) was killed by signal %d; the dataset is not "
			  "affected",
			  (int)info->si_pid, info->si_status);
	release_files(x);
	if (!is_good && x->saves != 0 && has_lost_proxy(x))
		x->saves = 0; /* the save stays due, so the next proxy asks for it */
	note_end(x, is_good);
	if (x->is_last && !is_good) {
		log_error("%s/%s is out of date; the WAL has all data", x->sup->node.dir,
			  x->sup->node.settings.dbfilename);
		x->sup->exit_code = EX_IOERR;
	}
	if (x->is_snapshot)
		snapshots_exported(x->sup, is_good);
	x->is_snapshot = x->is_cancelled = false;
	x->sup->node.hooks->helper_ended(&x->sup->node);
}

/* ---- the start ------------------------------------------------------------------------------ */

/* Returns the memory that may replace temporary files if no disk has room. The last save has no
 * clients to protect, and its failure could lose data. */
static uint64_t spare_memory(const struct supervisor *sup)
{
	int64_t room = node_memory_room(&sup->node.clock_page->memory, NODE_TIGHT_PERCENT);

	if (sup->node.is_stopping)
		return INT64_MAX;
	return room > 0 ? (uint64_t)room : 0;
}

/* What the setting maxmemory-policy wants. */
static uint32_t flag_of_policy(int policy)
{
	switch ((enum settings_maxmemory_policy)policy) {
	case POLICY_ALLKEYS_LRU:
	case POLICY_VOLATILE_LRU:
	case POLICY_ALLKEYS_LRM:
	case POLICY_VOLATILE_LRM:
		return EXPORT_LRU;
	case POLICY_ALLKEYS_LFU:
	case POLICY_VOLATILE_LFU:
		return EXPORT_LFU;
	default:
		return 0;
	}
}

static int start(struct exports *x, int orders, int hold, bool is_running, bool is_to_file)
{
	struct supervisor *sup = x->sup;
	struct settings *s = &sup->node.settings;
	char memory[24], spare[24], flags[16], decay[16], shards[16];
	char *argv[] = { (char *)"bulkhead-export",
			 is_running ? (char *)"--running" : (char *)"--stopped",
			 (char *)"--memory",
			 memory,
			 (char *)"--spare",
			 spare,
			 (char *)"--flags",
			 flags,
			 (char *)"--lfu-decay",
			 decay,
			 sup->node.dir,
			 NULL,
			 NULL,
			 NULL,
			 NULL,
			 NULL };
	char **more = argv;
	int err;

	while (*more)
		more++;
	if (x->is_snapshot) {
		snprintf(shards, sizeof(shards), "%u", sup->node.shards);
		*more++ = (char *)"--snapshot";
		*more++ = shards;
	}
	if (is_to_file) {
		*more++ = (char *)"--to";
		*more = s->dbfilename;
	}
	snprintf(memory, sizeof(memory), "%" PRIu64,
		 pool_limit(POOL_EXPORT, sup->node.clock_page->memory.limit));
	snprintf(spare, sizeof(spare), "%" PRIu64, spare_memory(sup));
	snprintf(flags, sizeof(flags), "%" PRIu32, flag_of_policy(s->maxmemory_policy));
	snprintf(decay, sizeof(decay), "%d", s->lfu_decay_time);
	err = child_start(sup, &x->child,
			  &(struct helper){ .argv = argv,
					    .in = orders,
					    .out = orders,
					    .hold = hold,
					    .nice = EXPORTER_NICE });
	if (err == 0)
		log_info("export: started pid %d", (int)x->child.pid);
	return err;
}

/* Returns the end of the exporter's socket that the proxy gets, or a negative errno. */
static int begin(struct exports *x)
{
	int orders[2], hold[2], err;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, orders) != 0)
		return -errno;
	io_set_nonblock(orders[0], true); /* the proxy's end only */
	if (pipe2(hold, O_CLOEXEC) != 0) {
		err = -errno;
		close(orders[0]);
		close(orders[1]);
		return err;
	}
	err = start(x, orders[1], hold[1], true, x->saves != 0);
	close(orders[1]);
	close(hold[1]);
	if (err != 0) {
		close(orders[0]);
		close(hold[0]);
		return err;
	}
	x->hold = hold[0];
	ev_io_set(&x->opened, x->hold, EV_READ);
	ev_io_start(x->sup->node.loop, &x->opened);
	atomic_store_explicit(&words(x)->begun_ms, clock_real_ms(), memory_order_relaxed);
	return orders[0];
}

/* The same without a WAL. The exporter starts when the snapshot is complete. */
static int begin_with_snapshot(struct exports *x)
{
	int orders[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, orders) != 0)
		return -errno;
	io_set_nonblock(orders[0], true);
	snapshots_begin_export(x->sup, orders[1]);
	return orders[0];
}

static void refuse(struct slot *proxy, const struct control_export *request, uint32_t result,
		   const char *why)
{
	struct control_request answer = { .id = request->request.id, .result = result };

	channel_send_tail(&proxy->channel, CONTROL_RESULT, &answer, sizeof(answer), why,
			  strlen(why), -1);
}

/* Its proxy has stopped waiting for it. On a stalled disk, it may take long to die. */
static void abandon(struct exports *x)
{
	log_warn("export: pid %d cannot get the end of the WAL; sending SIGKILL",
		 (int)x->child.pid);
	child_signal(&x->child, SIGKILL);
	early_exit_adopt(x->sup, x->child.pid);
	release_files(x);
	child_forget(&x->child);
	note_end(x, false);
}

void exports_asked(struct slot *proxy, const struct control_export *request)
{
	struct supervisor *sup = proxy->sup;
	struct exports *x = sup->exports;
	struct control_export answer = *request;
	const bool is_snapshot =
		!sup->node.settings.appendonly ||
		(request->saves == 0 && (request->request.flags & EXPORT_FROM_SNAPSHOT));
	char why[SLOT_REASON_MAX];
	int fd;

	if (!sup->node.settings.appendonly && request->saves != 0) {
		refuse(proxy, request, 1, NEW_LOG);
		return;
	}
	if (is_snapshot && x->hold >= 0 && x->client_of == proxy)
		abandon(x);
	if (x->child.pid == 0)
		snapshots_make_way(sup);
	const struct conflict conflict =
		operations_judge(sup, request->saves == 0 ? OPERATION_EXPORT : OPERATION_SAVE);

	if (conflict.verdict == CONFLICT_WAIT) {
		refuse(proxy, request, EXPORT_IS_BUSY, "");
		return;
	}
	if (conflict.verdict == CONFLICT_REFUSE) {
		snprintf(why, sizeof(why), "ERR RDB export refused: %s; try again later",
			 conflict.why);
		refuse(proxy, request, 1, conflict.rival == OPERATION_WAL_ENABLE ? NEW_LOG : why);
		return;
	}
	x->saves = request->saves;
	x->changes = snapshots_count_changes(sup);
	x->client_of = proxy;
	x->client_generation = proxy->generation;
	answer.request.flags = is_snapshot ? EXPORT_FROM_SNAPSHOT : 0;
	fd = is_snapshot ? begin_with_snapshot(x) : begin(x);
	if (fd < 0) {
		snprintf(why, sizeof(why), "ERR cannot start the exporter: %s", strerror(-fd));
		log_error("%s", why + strlen("ERR "));
		note_end(x, false);
		refuse(proxy, request, 1, why);
		return;
	}
	channel_send(&proxy->channel, CONTROL_EXPORTER, &answer, sizeof(answer), fd);
	close(fd);
}

int exports_convert_snapshot(struct supervisor *sup, int orders, int files)
{
	struct exports *x = sup->exports;
	int err;

	x->saves = 0;
	x->is_snapshot = true;
	err = start(x, orders >= 0 ? orders : STDIN_FILENO, files, true, orders < 0);
	if (err != 0) {
		x->is_snapshot = false;
		return err;
	}
	atomic_store_explicit(&words(x)->begun_ms, clock_real_ms(), memory_order_relaxed);
	return 0;
}

bool exports_convert_wal(struct supervisor *sup)
{
	char memory[24];
	char *argv[] = { (char *)"bulkhead-export",
			 (char *)"--stopped",
			 (char *)"--memory",
			 memory,
			 (char *)"--to",
			 sup->node.settings.dbfilename,
			 sup->node.dir,
			 NULL };

	snprintf(memory, sizeof(memory), "%" PRIu64,
		 pool_limit(POOL_EXPORT, sup->node.settings.node_memory));
	return exports_run_at_start(sup, argv);
}

bool exports_run_at_start(struct supervisor *sup, char **argv)
{
	enum { PATIENCE_MS = 30000 }; /* that systemd is asked for at a time */
	const struct helper exporter = { .argv = argv,
					 .in = STDIN_FILENO,
					 .out = STDOUT_FILENO,
					 .hold = STDERR_FILENO,
					 .nice = EXPORTER_NICE };
	struct child child = { 0 };
	siginfo_t info;
	const int err = child_start(sup, &child, &exporter);

	if (err != 0)
		fatal(EX_OSERR, "cannot start bulkhead-export: %s", strerror(-err));
	while (!child_wait(&child, PATIENCE_MS / 2, &info))
		notify_send("EXTEND_TIMEOUT_USEC=%d", PATIENCE_MS * 1000);
	if (info.si_code != CLD_EXITED)
		log_error("bulkhead-export was killed by signal %d; if memory ran out, stop and "
			  "start the service: a restart keeps the old data in memory meanwhile",
			  info.si_status);
	return info.si_code == CLD_EXITED && info.si_status == 0;
}

/* ---- the node stops ------------------------------------------------------------------------- */

void exports_cancel(struct supervisor *sup)
{
	sup->exports->is_cancelled = true;
	child_signal(&sup->exports->child, SIGKILL);
}

static int inspect_wal(struct disk_job *job)
{
	return loader_wal_is_unused(((struct exports *)job)->sup->node.dir_fd);
}

static void on_inspected(struct disk_job *job, int is_unused)
{
	struct exports *x = (struct exports *)job;

	x->wal = is_unused > 0 ? WAL_UNUSED : WAL_USED;
	x->sup->node.hooks->helper_ended(&x->sup->node);
}

static bool is_file_owed(const struct supervisor *sup)
{
	/* A member without writes would take even an empty file for foreign data at its start. */
	return snapshots_export_at_stop(sup) && !upgrade_is_stopping(&sup->upgrade) &&
	       logswitch_has_all(sup) && sup->exports->wal != WAL_UNUSED;
}

bool exports_finish(struct supervisor *sup)
{
	struct exports *x = sup->exports;
	int err;

	if (x->is_last)
		return x->child.pid != 0;
	if (!is_file_owed(sup))
		return false;
	if (cluster_mode(&sup->node.settings).is_member && x->wal == WAL_UNKNOWN) {
		x->wal = WAL_INSPECTED;
		x->inspection = (struct disk_job){ .what = "reading the WAL",
						   .run = inspect_wal,
						   .done = on_inspected };
		disk_submit(DISK_DATA, &x->inspection);
	}
	if (x->wal == WAL_INSPECTED)
		return true;
	if (x->child.pid != 0)
		return true; /* one that was begun earlier lacks what came later */
	log_info("writing %s/%s", sup->node.dir, sup->node.settings.dbfilename);
	x->is_last = true;
	x->saves = 0;
	err = start(x, STDIN_FILENO, STDERR_FILENO, false, true);
	if (err != 0) {
		log_error("cannot write the RDB file: cannot start the exporter: %s",
			  strerror(-err));
		sup->exit_code = EX_IOERR;
		return false;
	}
	return true;
}

void exports_open(struct supervisor *sup)
{
	struct exports *x = mem_calloc(1, sizeof(*x));

	x->sup = sup;
	x->hold = -1;
	/* What the exporter maps is its own. */
	x->child = (struct child){ .owner = x, .on_death = on_death, .memory = CHILD_MEMORY_ALL };
	ev_init(&x->opened, on_opened);
	x->opened.data = x;
	sup->exports = x;
	/* An earlier supervisor's has ended with it. */
	atomic_store_explicit(&words(x)->begun_ms, 0, memory_order_relaxed);
}
