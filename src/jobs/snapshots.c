/*
 *   IDLE → WAITING for all workers and the files → COPYING → CUTTING → EXPORTING
 *        → CLOSING (saves only) → IDLE
 *
 * Each worker copies its shard into a temporary file. When all have, a proxy sends the cut, which
 * ends the files at one point in the cross-shard order. The exporter then converts them to an RDB
 * file. A worker restart before that goes back to WAITING, with a new number.
 *
 * A shutdown saves while it only holds writes, so that a failure can leave the node running. If the
 * data has changed since, a final save follows when the proxies have stopped. That needs no cut.
 *
 * An export must work when the data directory does not. If its files cannot be created or written,
 * it starts again in the next place (enum snapshot_place).
 */
#include <inttypes.h>
#include <poll.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/disk.h"

#include "jobs-local.h"

enum {
	ATTEMPTS_MAX = 3,
	RETRY_MS = 5000, /* before a save point retries a failed save */
	PLACE_MS = 2000, /* that an export waits for its files before it tries another place */
};

enum stage {
	STAGE_IDLE,
	STAGE_WAITING,
	STAGE_COPYING,
	STAGE_CUTTING,
	STAGE_EXPORTING,
	STAGE_CLOSING,
};

static struct {
	bool is_saved, retires_wal; /* CLOSING: the outcome, and the job's task */
	struct snapshot_files files;
	enum stage stage;
	int orders; /* the exporter's socket to a proxy; -1: this is a save to dbfilename */
	bool is_final;
	bool is_replaced;    /* the data, by a full sync, since the last save began */
	bool had_files;      /* an RDB file at the start, or a WAL at any time */
	uint32_t wal_number; /* of the last WAL before this attempt */
	unsigned attempts;
	uint64_t begun_ms, attempt_ms, retry_ms; /* monotonic */
	uint64_t covers;                         /* the last request before the cut */
	uint32_t next_proxy;
	struct {
		uint32_t generation;
		bool has_reported;
		struct control_snapshot report;
	} shard[BH_SHARDS_MAX];
	bool is_client_shutdown, has_finished;
	uint32_t shutdown_flags;
	enum stop_save stop_save;
} snapshot;

static struct node_snapshots *words(const struct node *node)
{
	return &node->clock_page->snapshots;
}

static uint64_t last_request(const struct node *node)
{
	return node_shard_page(node, 0)->checkpoint.wanted;
}

uint64_t snapshots_count_changes(const struct node *node)
{
	uint64_t changes = 0;

	for (uint32_t i = 0; i < node->shards; i++)
		changes += node_shard_page(node, i)->changes;
	return changes;
}

/* A replica's full sync is under way or was interrupted: half a dataset must not be saved. */
static bool is_partial(const struct node *node)
{
	return node->clock_page->follower.is_partial || node->clock_page->lacks_partitions;
}

/* ---- ending --------------------------------------------------------------------------------- */

static bool is_same_worker(const struct node *node, uint32_t shard)
{
	const struct role_status worker = role_status(node, ROLE_WORKER, shard);

	return worker.state == SLOT_UP && worker.generation == snapshot.shard[shard].generation;
}

static void end_attempt(const struct node *node)
{
	const struct control_snapshot order = { .number = words(node)->number };

	snapshot_files_close(node, &snapshot.files);
	for (uint32_t i = 0; i < node->shards && snapshot.stage > STAGE_WAITING; i++) {
		if (is_same_worker(node, i))
			role_send(node, ROLE_WORKER, i, CONTROL_SNAPSHOT_END, &order, sizeof(order),
				  -1);
	}
	snapshot.stage = STAGE_WAITING;
}

static void close_orders(void)
{
	if (snapshot.orders >= 0)
		close(snapshot.orders);
	snapshot.orders = -1;
}

static void record_save(const struct node *node, bool is_good)
{
	struct node_snapshots *n = words(node);
	uint64_t changes = 0;

	n->took_ms = clock_mono_ms() - snapshot.begun_ms;
	n->has_failed = !is_good;
	if (is_good) {
		for (uint32_t i = 0; i < node->shards; i++)
			changes += snapshot.shard[i].report.changes;
		n->changes = changes;
		n->saved_ms = clock_real_ms();
		n->saves++;
		n->saved = snapshot.covers;
		log_info("saved %s/%s in %" PRIu64 " ms", node->dir, node->settings.dbfilename,
			 (uint64_t)n->took_ms);
	} else {
		snapshot.covers = last_request(node);
		snapshot.retry_ms = clock_mono_ms() + RETRY_MS;
		if (snapshot.is_final)
			node->hooks->set_exit_code(node, EX_IOERR);
	}
	if (snapshot.stop_save == STOP_SAVE_RUNS)
		snapshot.stop_save = is_good ? STOP_SAVE_DONE : STOP_SAVE_FAILED;
	n->begun_ms = 0;
	n->answered = snapshot.covers;
}

/* A WAL that was turned off is the newest data on disk only until a save succeeds. */
static int retire_wal(const struct node *node)
{
	return snapshot.retires_wal ? loader_wal_retire(node->dir_fd, node->dir) : 0;
}

static void on_closed(const struct node *node, int err)
{
	if (err != 0)
		log_warn("cannot rename the outdated %s/" LOG_DIR ": %s", node->dir,
			 strerror(-err));
	snapshot.stage = STAGE_IDLE;
	record_save(node, snapshot.is_saved);
	node->hooks->helper_ended(node);
}

/* The save is reported once the disk has done this and all earlier jobs. */
static void close_save(const struct node *node, bool is_good)
{
	snapshot.stage = STAGE_CLOSING;
	snapshot.is_saved = is_good;
	snapshot.retires_wal = is_good && logswitch.state == LOGSWITCH_OFF &&
			       logswitch.number == snapshot.wal_number;
	disk_call(DISK_DATA, node, "completing a save", retire_wal, on_closed);
}

/* `why` is NULL on success. */
static void end(const struct node *node, const char *why)
{
	bool is_save = words(node)->begun_ms != 0;

	if (why && is_save)
		log_error("cannot save %s/%s: %s; the previous file is unchanged%s", node->dir,
			  node->settings.dbfilename, why,
			  snapshot.is_final ? ", and later changes are LOST" : "");
	else if (why)
		log_warn("export failed: %s", why);
	else if (!is_save)
		log_info("export: complete after %" PRIu64 " ms",
			 clock_mono_ms() - snapshot.begun_ms);
	end_attempt(node);
	close_orders();
	snapshot.stage = STAGE_IDLE;
	if (is_save)
		close_save(node, !why);
}

/* ---- the stages ----------------------------------------------------------------------------- */

static void begin(const struct node *node, int orders)
{
	snapshot.stage = STAGE_WAITING;
	snapshot.orders = orders;
	snapshot.attempts = 0;
	snapshot.files.place = SNAPSHOT_IN_DATA_DIR;
	snapshot.begun_ms = snapshot.attempt_ms = clock_mono_ms();
	if (orders < 0) {
		words(node)->begun_ms = clock_real_ms();
		snapshot.is_replaced = false;
	}
}

/* The copy takes about as much as the arenas, and must leave room for the exporter. */
static bool fits_in_memory(const struct node *node)
{
	const struct node_memory *m = &node->clock_page->memory;

	return node_memory_room(m, NODE_TIGHT_PERCENT) / 2 >= (int64_t)m->arenas;
}

static void choose_next_place(const struct node *node)
{
	const bool is_memory = snapshot.files.place == SNAPSHOT_IN_DATA_DIR && fits_in_memory(node);

	snapshot.files.place = is_memory ? SNAPSHOT_IN_MEMORY : SNAPSHOT_IN_TMPDIR;
	log_info("export: copying the data from the workers, with temporary files in %s",
		 snapshot_files_where(node, snapshot.files.place));
}

/* The files cannot take the data. */
static void leave_place(const struct node *node, const char *why)
{
	if (snapshot.orders < 0 || snapshot.files.place == SNAPSHOT_IN_TMPDIR) {
		end(node, why);
		return;
	}
	end_attempt(node);
	choose_next_place(node);
}

static void advance(const struct node *node, bool is_tick);

static void on_files_created(const struct node *node, int err)
{
	if (err != 0) {
		log_warn("cannot create a snapshot's files in %s: %s",
			 snapshot_files_where(node, snapshot.files.place), strerror(-err));
		leave_place(node, "no temporary file");
	}
	advance(node, false);
	if (snapshot.stage == STAGE_IDLE)
		node->hooks->helper_ended(node);
}

static void order_copies(const struct node *node)
{
	const struct control_snapshot order = { .number = ++words(node)->number,
						.is_final = snapshot.is_final };

	snapshot.stage = STAGE_COPYING;
	snapshot.wal_number = logswitch.number;
	snapshot.attempt_ms = clock_mono_ms();
	memset(snapshot.shard, 0, sizeof(snapshot.shard));
	for (uint32_t i = 0; i < node->shards; i++) {
		snapshot.shard[i].generation = role_status(node, ROLE_WORKER, i).generation;
		role_send(node, ROLE_WORKER, i, CONTROL_SNAPSHOT, &order, sizeof(order),
			  snapshot.files.fd[i]);
	}
}

static void create_files(const struct node *node)
{
	const bool has_next_place =
		snapshot.orders >= 0 && snapshot.files.place != SNAPSHOT_IN_TMPDIR;

	if (!snapshot.files.creation)
		snapshot_files_create(node, &snapshot.files, has_next_place ? PLACE_MS : 0,
				      on_files_created);
}

/* A shutdown must get its answer even if a script never ends. */
static bool is_overdue(const struct node *node)
{
	return is_shutting_down(node) && clock_mono_ms() - snapshot.attempt_ms >
						 (uint64_t)node->settings.shutdown_deadline_ms;
}

static void await_workers(const struct node *node)
{
	bool are_ready = !is_partial(node);

	if (node->clock_page->lacks_partitions) {
		end(node, "this node lacks data until it has caught up with its peers");
		return;
	}
	for (uint32_t i = 0; i < node->shards; i++) {
		if (role_status(node, ROLE_WORKER, i).state == SLOT_HELD) {
			end(node, "a shard is held");
			return;
		}
		are_ready &= role_status(node, ROLE_WORKER, i).state == SLOT_UP &&
			     (snapshot.orders >= 0 || role_status(node, ROLE_WORKER, i).log == 0);
	}
	if (!are_ready && is_overdue(node))
		end(node, "a shard is unavailable");
	else if (are_ready && snapshot.files.count == 0)
		create_files(node);
	else if (are_ready && service_pid(SERVICE_EXPORTER) == 0)
		order_copies(node);
}

/* Repeated with each tick, because a proxy may die or have no room. Only the first cut counts, and
 * it is the same one on all shards. */
static void order_cut(const struct node *node)
{
	const struct control_snapshot order = { .number = words(node)->number };
	const uint32_t proxy = snapshot.next_proxy++ % node->proxies;

	if (role_status(node, ROLE_PROXY, proxy).state == SLOT_UP)
		role_send(node, ROLE_PROXY, proxy, CONTROL_SNAPSHOT_CUT, &order, sizeof(order), -1);
}

static void start_exporter(const struct node *node)
{
	int files = snapshot_files_pack(&snapshot.files);
	int err = files < 0 ? files : exports_convert_snapshot(node, snapshot.orders, files);

	if (files >= 0)
		close(files);

	if (err != 0) {
		log_error("cannot start bulkhead-export: %s", strerror(-err));
		end(node, "no exporter");
		return;
	}
	close_orders();
	snapshot.stage = STAGE_EXPORTING;
}

static void watch_workers(const struct node *node, bool is_tick)
{
	uint32_t shards = node->shards, started = 0, copied = 0, written = 0;

	for (uint32_t i = 0; i < shards; i++) {
		uint32_t state = snapshot.shard[i].report.state;

		if (state == SNAPSHOT_FAILED) {
			leave_place(node, "the snapshot of a shard has failed");
			return;
		}
		if (state != SNAPSHOT_WRITTEN && !is_same_worker(node, i)) {
			if (++snapshot.attempts == ATTEMPTS_MAX)
				end(node, "workers keep restarting");
			else
				end_attempt(node);
			snapshot.attempt_ms = clock_mono_ms();
			return;
		}
		started += snapshot.shard[i].has_reported;
		copied += state == SNAPSHOT_COPIED;
		written += state == SNAPSHOT_WRITTEN;
	}
	if (written == shards) {
		start_exporter(node);
	} else if (started < shards && is_overdue(node)) {
		end(node, "a shard is busy");
	} else if (snapshot.stage == STAGE_COPYING && copied == shards) {
		snapshot.stage = STAGE_CUTTING;
		snapshot.covers = last_request(node);
		order_cut(node);
	} else if (snapshot.stage == STAGE_CUTTING && is_tick) {
		order_cut(node);
	}
}

/* The proxy closes its end when the client has left or has been sent an error. */
static bool is_abandoned(void)
{
	return snapshot.orders >= 0 && poll(&(struct pollfd){ .fd = snapshot.orders }, 1, 0) > 0;
}

static void advance(const struct node *node, bool is_tick)
{
	if (snapshot.stage == STAGE_IDLE || snapshot.stage >= STAGE_EXPORTING)
		return;
	if (node->settings.appendonly && snapshot.orders < 0)
		end(node, "appendonly was turned on");
	else if (is_abandoned())
		end(node, "its client is no longer waiting");
	else if (snapshot.orders >= 0 && snapshot.stop_save == STOP_SAVE_DUE)
		end(node, "the save for a shutdown goes first");
	else if (snapshot.stage == STAGE_WAITING)
		await_workers(node);
	else if (is_partial(node))
		end_attempt(node);
	else if (snapshot.files.place == SNAPSHOT_IN_MEMORY &&
		 node_memory_room(&node->clock_page->memory, NODE_TIGHT_PERCENT) < 0)
		leave_place(node, "not enough memory");
	else
		watch_workers(node, is_tick);
}

static bool is_save_due(const struct node *node)
{
	const struct node_snapshots *n = words(node);
	uint64_t age_ms = clockpage_age_ms(node->clock_page, n->saved_ms);

	if (last_request(node) > n->answered || snapshot.stop_save == STOP_SAVE_DUE)
		return true;
	if (clock_mono_ms() < snapshot.retry_ms || !settings_has_save_points(&node->settings))
		return false;
	return n->has_failed || snapshot.is_replaced ||
	       settings_save_is_due(&node->settings, snapshots_count_changes(node) - n->changes,
				    age_ms / 1000);
}

void snapshots_note_full_sync(void)
{
	snapshot.is_replaced = true;
}

void snapshots_tick(const struct node *node)
{
	if (is_switching_shards(node))
		return;
	snapshot.had_files |= logswitch_has_all();
	if (snapshot.stage == STAGE_IDLE && node->settings.appendonly) {
		words(node)->answered = last_request(node); /* checkpoints answer them */
		words(node)->has_failed = false;
	} else if (snapshot.stage == STAGE_IDLE && !loader_is_pending() && !node->is_stopping &&
		   is_save_due(node)) {
		begin(node, -1);
		if (snapshot.stop_save == STOP_SAVE_DUE)
			snapshot.stop_save = STOP_SAVE_RUNS;
	}
	if (snapshot.stage == STAGE_IDLE)
		return;
	advance(node, true);
	if (snapshot.stage == STAGE_IDLE)
		node->hooks->helper_ended(node);
}

bool snapshots_are_busy(void)
{
	return snapshot.stage != STAGE_IDLE;
}

bool snapshots_has_client(const struct node *node)
{
	return snapshots_are_busy() && words(node)->begun_ms == 0;
}

void snapshots_make_way(const struct node *node)
{
	if (!snapshot.files.creation || snapshot.orders >= 0 || is_shutting_down(node))
		return;
	end_attempt(node);
	snapshot.stage = STAGE_IDLE;
	words(node)->begun_ms = 0;
}

uint64_t snapshots_memory(void)
{
	return snapshot_files_memory(&snapshot.files);
}

void snapshots_begin_export(const struct node *node, int orders)
{
	begin(node, orders);
	if (node->settings.appendonly) /* the WAL, in the data directory, has failed */
		choose_next_place(node);
	advance(node, false);
}

void snapshots_reported(const struct node *node, const struct role_status *from,
			const struct control_message *msg)
{
	const struct control_snapshot *report = (const void *)msg->payload;

	if (report->state > SNAPSHOT_FAILED) {
		role_fail(node, ROLE_WORKER, from->index, "it reports an unknown snapshot state");
		return;
	}
	if ((snapshot.stage != STAGE_COPYING && snapshot.stage != STAGE_CUTTING) ||
	    report->number != words(node)->number)
		return;
	snapshot.shard[from->index].has_reported = true;
	snapshot.shard[from->index].report = *report;
	advance(node, false);
	if (snapshot.stage == STAGE_IDLE)
		node->hooks->helper_ended(node);
}

void snapshots_exported(const struct node *node, bool is_good)
{
	end(node, is_good ? NULL : "the exporter has failed");
}

bool snapshots_has_saved_data(const struct node *node)
{
	return snapshot.had_files || words(node)->saves > 0 ||
	       (snapshot.stage >= STAGE_EXPORTING && !snapshots_has_client(node));
}

/* ---- start and stop of the node ------------------------------------------------------------- */

void snapshots_shutdown_asked(bool is_by_client, uint32_t flags)
{
	snapshot.is_client_shutdown = is_by_client;
	snapshot.shutdown_flags = flags;
	snapshot.stop_save = STOP_SAVE_NONE;
}

enum stop_save snapshots_save_before_stop(const struct node *node)
{
	if (snapshot.stop_save == STOP_SAVE_NONE)
		snapshot.stop_save = STOP_SAVE_DUE;
	/* A client may take as long as it likes to read its export. */
	if (snapshot.stage == STAGE_EXPORTING && snapshots_has_client(node))
		exports_cancel();
	return snapshot.stop_save;
}

/* Redis' rule; `is_implied` has the effect of SHUTDOWN SAVE. */
static bool is_save_due_at_stop(const struct node *node, bool is_implied)
{
	uint32_t flags = snapshot.shutdown_flags;

	return (node->was_ready || node->is_adopted) && !(flags & SHUTDOWN_NOSAVE) &&
	       !is_partial(node) &&
	       (is_implied || (flags & SHUTDOWN_SAVE) || settings_has_save_points(&node->settings));
}

bool snapshots_save_at_stop(const struct node *node)
{
	return !node->settings.appendonly && is_save_due_at_stop(node, false);
}

bool snapshots_export_at_stop(const struct node *node)
{
	const int when = node->settings.rdb_on_save;

	return node->settings.appendonly && when != RDB_ON_SAVE_NO &&
	       is_save_due_at_stop(node, when == RDB_ON_SAVE_YES && snapshot.is_client_shutdown);
}

static bool is_already_saved(const struct node *node)
{
	return snapshot.stop_save == STOP_SAVE_DONE &&
	       snapshots_count_changes(node) == words(node)->changes;
}

bool snapshots_finish(const struct node *node)
{
	if (snapshot.has_finished || snapshot.stage >= STAGE_EXPORTING)
		return snapshot.stage != STAGE_IDLE;
	snapshot.has_finished = true;
	if (snapshot.stage != STAGE_IDLE) { /* its cut cannot come any more */
		end_attempt(node);
		close_orders();
		snapshot.stage = STAGE_IDLE;
		words(node)->begun_ms = 0;
	}
	if (!snapshots_save_at_stop(node) || is_already_saved(node))
		return false;
	log_info("saving before the workers stop");
	snapshot.is_final = true;
	snapshot.covers = last_request(node);
	begin(node, -1);
	advance(node, false);
	return snapshot.stage != STAGE_IDLE;
}

void snapshots_loaded(const struct node *node)
{
	words(node)->changes = snapshots_count_changes(node);
}

void snapshots_open(const struct node *node)
{
	snapshot.orders = -1;
	snapshot.had_files = faccessat(node->dir_fd, node->settings.dbfilename, F_OK, 0) == 0 ||
			     logswitch_has_all() ||
			     (node->is_adopted && log_count_shards(node->dir_fd) > 0);
	words(node)->begun_ms = 0;
	snapshot_files_remove_stale(node);
}

void snapshots_check_health(const struct node *node, struct health *h)
{
	const struct clockpage *page = node->clock_page;
	const struct settings *s = &node->settings;

	if (s->appendonly ? s->rdb_on_save && page->exports.has_failed : page->snapshots.has_failed)
		health_add(h, HEALTH_SAVE_FAILED, "",
			   "the last save of the RDB file failed; see the server log");
	if (clockpage_save_refuses_writes(page, s))
		health_add(
			h, HEALTH_WRITES_STOPPED, "",
			"writes are refused until a save succeeds (stop-writes-on-bgsave-error)");
}
