/*
 * Starts exporters and sees them end. What they write, and from where on, is between them and the
 * proxy that has asked; this process only knows whether one is there, and how it ended.
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/param.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/io.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/ipc/export.h"
#include "bulkhead/supervisor/disk.h"

#include "jobs-local.h"

#define NEW_LOG "ERR RDB export requires a complete first checkpoint; try again later"

enum {
	EXPORTER_NICE = 10,
	RELAY_BYTES = 2 << 20, /* of the proxy that passes the file on */
};

static struct {
	/* At the stop of a member: whether anything was ever written to its WAL. */
	enum { WAL_UNKNOWN, WAL_INSPECTED, WAL_UNUSED, WAL_USED } wal;
	uint32_t client_of; /* the proxy that asked for this exporter */
	uint32_t client_generation;
	int hold; /* closed at the other end when the exporter has its files; -1: it has them */
	ev_io opened;
	uint64_t saves;   /* as in struct control_export */
	uint64_t changes; /* of all shards when it was started; the file has at least these */
	bool is_snapshot; /* the exporter reads the files of snapshots.c */
	bool is_cancelled;
	bool is_last; /* it writes dbfilename after the workers have stopped */
} exports;

static struct node_exports *words(const struct node *node)
{
	return &node->clock_page->exports;
}

bool exports_hold_files(void)
{
	return exports.hold >= 0;
}

bool exports_has_client(void)
{
	return service_pid(SERVICE_EXPORTER) != 0 && exports.saves == 0 && !exports.is_snapshot &&
	       !exports.is_last;
}

uint64_t exports_buffer_bytes(const struct node *node)
{
	const uint64_t most = pool_limit(POOL_EXPORT, node->clock_page->memory.limit) / 2;
	const uint64_t bytes = service_pid(SERVICE_EXPORTER) != 0 ? RELAY_BYTES : 0;

	return bytes < most ? bytes : most;
}

/* ---- the end -------------------------------------------------------------------------------- */

static void release_files(struct ev_loop *loop)
{
	if (exports.hold < 0)
		return;
	ev_io_stop(loop, &exports.opened);
	close(exports.hold);
	exports.hold = -1;
}

static void on_opened(struct ev_loop *loop, ev_io *w, int events)
{
	(void)events;
	(void)w;
	release_files(loop);
}

static void note_end(const struct node *node, bool is_good)
{
	struct node_exports *n = words(node);

	atomic_fetch_add_explicit(is_good ? &n->done : &n->failed, 1, memory_order_relaxed);
	if (exports.saves != 0) {
		atomic_store_explicit(&n->has_failed, !is_good, memory_order_relaxed);
		if (is_good) {
			atomic_store_explicit(&n->saved_ms, clock_real_ms(), memory_order_relaxed);
			node->clock_page->snapshots.changes = exports.changes;
		}
		atomic_fetch_add_explicit(&n->saves, is_good, memory_order_relaxed);
		atomic_store_explicit(&n->tried_saves, exports.saves, memory_order_release);
	}
	atomic_store_explicit(&n->begun_ms, 0, memory_order_release);
}

/* The exporter needs its proxy until it has the end of the WAL. */
static bool has_lost_proxy(const struct node *node)
{
	const struct role_status proxy = role_status(node, ROLE_PROXY, exports.client_of);

	return proxy.state != SLOT_UP || proxy.generation != exports.client_generation;
}

static void on_death(const struct service *s)
{
	const struct node *node = s->node;
	const bool is_good = s->exit_code == 0;

	if (s->signal != 0 && !exports.is_cancelled)
		log_error("the exporter (pid %d) was killed by signal %d; the dataset is not "
			  "affected",
			  (int)s->pid, s->signal);
	release_files(node->loop);
	if (!is_good && exports.saves != 0 && has_lost_proxy(node))
		exports.saves = 0; /* the save stays due, so the next proxy asks for it */
	note_end(node, is_good);
	if (exports.is_last && !is_good) {
		log_error("%s/%s is out of date; the WAL has all data", node->dir,
			  node->settings.dbfilename);
		node->hooks->set_exit_code(node, EX_IOERR);
	}
	if (exports.is_snapshot)
		snapshots_exported(node, is_good);
	exports.is_snapshot = exports.is_cancelled = false;
	node->hooks->helper_ended(node);
}

const struct service_calls exporter_calls = { .on_exit = on_death };

/* ---- the start ------------------------------------------------------------------------------ */

/* Returns the memory that may replace temporary files if no disk has room. The last save has no
 * clients to protect, and its failure could lose data. */
static uint64_t spare_memory(const struct node *node)
{
	int64_t room = node_memory_room(&node->clock_page->memory, NODE_TIGHT_PERCENT);

	if (node->is_stopping)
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

/* `orders` is a socket to the proxy, or -1. `extra` is FD_LINK, which the exporter closes when it
 * has its files, or the files of a snapshot, or 0. */
static int start(const struct node *node, int orders, int extra, bool is_to_file)
{
	const struct settings *s = &node->settings;
	struct launch launch = {
		.args = { exports.is_last ? "--stopped" : "--running", "--memory",
			  DECIMAL(pool_limit(POOL_EXPORT, node->clock_page->memory.limit)),
			  "--spare", DECIMAL(spare_memory(node)), "--flags",
			  DECIMAL(flag_of_policy(s->maxmemory_policy)), "--lfu-decay",
			  DECIMAL(s->lfu_decay_time), node->dir },
		.in = MAX(orders, 0),
		.out = MAX(orders, 0),
		.extra = extra,
		.nice = EXPORTER_NICE,
		.ret_link = extra == FD_LINK ? &exports.hold : NULL,
	};
	const char **more = launch.args, *shards = DECIMAL(node->shards);

	while (*more)
		more++;
	if (exports.is_snapshot) {
		*more++ = "--snapshot";
		*more++ = shards;
	}
	if (is_to_file) {
		*more++ = "--to";
		*more = s->dbfilename;
	}
	const int err = service_spawn(node, SERVICE_EXPORTER, &launch);

	if (err != 0)
		return err;
	log_info("export: started pid %d", (int)service_pid(SERVICE_EXPORTER));
	if (!exports.is_last)
		atomic_store_explicit(&words(node)->begun_ms, clock_real_ms(),
				      memory_order_relaxed);
	return 0;
}

/* Returns the end of the exporter's socket that the proxy gets, or a negative errno. With a
 * snapshot, the exporter starts when that is complete. */
static int begin(const struct node *node, bool is_snapshot)
{
	int orders[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, orders) != 0)
		return -errno;
	io_set_nonblock(orders[0], true); /* the proxy's end only */
	if (is_snapshot) {
		snapshots_begin_export(node, orders[1]);
		return orders[0];
	}
	const int err = start(node, orders[1], FD_LINK, exports.saves != 0);

	close(orders[1]);
	if (err != 0) {
		close(orders[0]);
		return err;
	}
	ev_io_init(&exports.opened, on_opened, exports.hold, EV_READ);
	ev_io_start(node->loop, &exports.opened);
	return orders[0];
}

static void refuse(const struct node *node, uint32_t proxy, const struct control_export *request,
		   uint32_t result, const char *why)
{
	struct control_request answer = { .id = request->request.id, .result = result };

	role_send_tail(node, ROLE_PROXY, proxy, CONTROL_RESULT, &answer, sizeof(answer), why,
		       strlen(why));
}

/* Its proxy has stopped waiting for it. On a stalled disk, it may take long to die. */
static void abandon(const struct node *node)
{
	log_warn("export: pid %d cannot get the end of the WAL; sending SIGKILL",
		 (int)service_pid(SERVICE_EXPORTER));
	service_abandon(SERVICE_EXPORTER);
	release_files(node->loop);
	note_end(node, false);
}

void exports_asked(const struct node *node, const struct role_status *from,
		   const struct control_message *msg)
{
	const struct control_export *request = (const void *)msg->payload;
	const uint32_t proxy = from->index;
	struct control_export answer = *request;
	const bool is_snapshot =
		!node->settings.appendonly ||
		(request->saves == 0 && (request->request.flags & EXPORT_FROM_SNAPSHOT));
	char why[SLOT_REASON_MAX];
	int fd;

	if (!node->settings.appendonly && request->saves != 0) {
		refuse(node, proxy, request, 1, NEW_LOG);
		return;
	}
	if (is_snapshot && exports.hold >= 0 && exports.client_of == proxy)
		abandon(node);
	if (service_pid(SERVICE_EXPORTER) == 0)
		snapshots_make_way(node);
	const struct conflict conflict =
		operations_judge(node, request->saves == 0 ? OPERATION_EXPORT : OPERATION_SAVE);

	if (conflict.verdict == CONFLICT_WAIT) {
		refuse(node, proxy, request, EXPORT_IS_BUSY, "");
		return;
	}
	if (conflict.verdict == CONFLICT_REFUSE) {
		snprintf(why, sizeof(why), "ERR RDB export refused: %s; try again later",
			 conflict.why);
		refuse(node, proxy, request, 1,
		       conflict.rival == OPERATION_WAL_ENABLE ? NEW_LOG : why);
		return;
	}
	exports.saves = request->saves;
	exports.changes = snapshots_count_changes(node);
	exports.client_of = proxy;
	exports.client_generation = from->generation;
	answer.request.flags = is_snapshot ? EXPORT_FROM_SNAPSHOT : 0;
	fd = begin(node, is_snapshot);
	if (fd < 0) {
		snprintf(why, sizeof(why), "ERR cannot start the exporter: %s", strerror(-fd));
		log_error("%s", why + strlen("ERR "));
		note_end(node, false);
		refuse(node, proxy, request, 1, why);
		return;
	}
	role_send(node, ROLE_PROXY, proxy, CONTROL_EXPORTER, &answer, sizeof(answer), fd);
	close(fd);
}

int exports_convert_snapshot(const struct node *node, int orders, int files)
{
	exports.saves = 0;
	exports.is_snapshot = true;
	const int err = start(node, orders, files, orders < 0);

	exports.is_snapshot = err == 0;
	return err;
}

bool exports_run_at_start(const struct node *node, const char *const options[EXPORT_OPTIONS_MAX])
{
	struct launch launch = {
		.args = { "--stopped", "--memory",
			  DECIMAL(pool_limit(POOL_EXPORT, node->settings.node_memory)), node->dir },
		.nice = EXPORTER_NICE
	};
	struct service ended;

	memcpy(launch.args + 4, options, EXPORT_OPTIONS_MAX * sizeof(*options));
	const int err = service_run(node, SERVICE_EXPORTER, &launch, &ended);

	if (err != 0)
		fatal(EX_OSERR, "cannot start bulkhead-export: %s", strerror(-err));
	if (ended.signal != 0)
		log_error("bulkhead-export was killed by signal %d; if memory ran out, stop and "
			  "start the service: a restart keeps the old data in memory meanwhile",
			  ended.signal);
	return ended.exit_code == 0;
}

/* ---- the node stops ------------------------------------------------------------------------- */

void exports_cancel(void)
{
	exports.is_cancelled = true;
	service_signal(SERVICE_EXPORTER, SIGKILL);
}

static int inspect_wal(const struct node *node)
{
	return loader_wal_is_unused(node->dir_fd);
}

static void on_inspected(const struct node *node, int is_unused)
{
	exports.wal = is_unused > 0 ? WAL_UNUSED : WAL_USED;
	node->hooks->helper_ended(node);
}

static bool is_file_owed(const struct node *node)
{
	/* A member without writes would take even an empty file for foreign data at its start. */
	return snapshots_export_at_stop(node) && !node->upgrade.is_stopping &&
	       logswitch_has_all() && exports.wal != WAL_UNUSED;
}

bool exports_finish(const struct node *node)
{
	int err;

	if (exports.is_last)
		return service_pid(SERVICE_EXPORTER) != 0;
	if (!is_file_owed(node))
		return false;
	if (cluster_mode(&node->settings).is_member && exports.wal == WAL_UNKNOWN) {
		exports.wal = WAL_INSPECTED;
		disk_call(DISK_DATA, node, "reading the WAL", inspect_wal, on_inspected);
	}
	if (exports.wal == WAL_INSPECTED)
		return true;
	if (service_pid(SERVICE_EXPORTER) != 0)
		return true; /* one that was begun earlier lacks what came later */
	log_info("writing %s/%s", node->dir, node->settings.dbfilename);
	exports.is_last = true;
	exports.saves = 0;
	err = start(node, -1, 0, true);
	if (err != 0) {
		log_error("cannot write the RDB file: cannot start the exporter: %s",
			  strerror(-err));
		node->hooks->set_exit_code(node, EX_IOERR);
		return false;
	}
	return true;
}

void exports_open(const struct node *node)
{
	exports.hold = -1;
	/* An earlier supervisor's has ended with it. */
	atomic_store_explicit(&words(node)->begun_ms, 0, memory_order_relaxed);
}
