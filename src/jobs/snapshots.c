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
#include "snapshots.h"

#include <inttypes.h>
#include <poll.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/shardpage.h"
#include "bulkhead/log/names.h"
#include "bulkhead/supervisor/disk.h"

#include "exports.h"
#include "loader_wal.h"
#include "process/roles.h"
#include "shm/segments.h"
#include "snapshot_files.h"
#include "wal/logswitch_state.h"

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

struct snapshots {
	struct disk_job closing;
	bool is_saved, retires_wal; /* CLOSING: the outcome, and the job's task */
	struct snapshot_files files;
	struct supervisor *sup;
	enum stage stage;
	int orders; /* the exporter's socket to a proxy; -1: this is a save to dbfilename */
	bool is_final;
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
};

static struct node_snapshots *words(const struct snapshots *s)
{
	return &s->sup->node.clock_page->snapshots;
}

static uint64_t last_request(const struct supervisor *sup)
{
	return segments_read_word(sup, 0, offsetof(struct shardpage, checkpoint.wanted));
}

uint64_t snapshots_count_changes(const struct supervisor *sup)
{
	uint64_t changes = 0;

	for (uint32_t i = 0; i < sup->node.shards; i++)
		changes += segments_read_word(sup, i, offsetof(struct shardpage, changes));
	return changes;
}

/* A replica's full sync is under way or was interrupted: half a dataset must not be saved. */
static bool is_partial(const struct supervisor *sup)
{
	return sup->node.clock_page->follower.is_partial || sup->node.clock_page->lacks_partitions;
}

/* ---- ending --------------------------------------------------------------------------------- */

static bool is_same_worker(const struct snapshots *s, uint32_t shard)
{
	const struct slot *worker = &s->sup->worker[shard];

	return worker->policy.state == SLOT_UP && worker->generation == s->shard[shard].generation;
}

static void end_attempt(struct snapshots *s)
{
	const struct control_snapshot order = { .number = words(s)->number };

	snapshot_files_close(s->sup, &s->files);
	for (uint32_t i = 0; i < s->sup->node.shards && s->stage > STAGE_WAITING; i++) {
		if (is_same_worker(s, i))
			channel_send(&s->sup->worker[i].channel, CONTROL_SNAPSHOT_END, &order,
				     sizeof(order), -1);
	}
	s->stage = STAGE_WAITING;
}

static void close_orders(struct snapshots *s)
{
	if (s->orders >= 0)
		close(s->orders);
	s->orders = -1;
}

static void record_save(struct snapshots *s, bool is_good)
{
	struct node_snapshots *n = words(s);
	uint64_t changes = 0;

	n->took_ms = clock_mono_ms() - s->begun_ms;
	n->has_failed = !is_good;
	if (is_good) {
		for (uint32_t i = 0; i < s->sup->node.shards; i++)
			changes += s->shard[i].report.changes;
		n->changes = changes;
		n->saved_ms = clock_real_ms();
		n->saves++;
		n->saved = s->covers;
		log_info("saved %s/%s in %" PRIu64 " ms", s->sup->node.dir,
			 s->sup->node.settings.dbfilename, (uint64_t)n->took_ms);
	} else {
		s->covers = last_request(s->sup);
		s->retry_ms = clock_mono_ms() + RETRY_MS;
		if (s->is_final)
			s->sup->exit_code = EX_IOERR;
	}
	if (s->stop_save == STOP_SAVE_RUNS)
		s->stop_save = is_good ? STOP_SAVE_DONE : STOP_SAVE_FAILED;
	n->begun_ms = 0;
	n->answered = s->covers;
}

/* A WAL that was turned off is the newest data on disk only until a save succeeds. */
static int retire_wal(struct disk_job *job)
{
	const struct snapshots *s = (struct snapshots *)job;

	return s->retires_wal ? loader_wal_retire(s->sup->node.dir_fd, s->sup->node.dir) : 0;
}

static void on_closed(struct disk_job *job, int err)
{
	struct snapshots *s = (struct snapshots *)job;

	if (err != 0)
		log_warn("cannot rename the outdated %s/" LOG_DIR ": %s", s->sup->node.dir,
			 strerror(-err));
	s->stage = STAGE_IDLE;
	record_save(s, s->is_saved);
	s->sup->node.hooks->helper_ended(&s->sup->node);
}

/* The save is reported once the disk has done this and all earlier jobs. */
static void close_save(struct snapshots *s, bool is_good)
{
	const struct logswitch *log = &s->sup->log;

	s->stage = STAGE_CLOSING;
	s->is_saved = is_good;
	s->retires_wal = is_good && log->state == LOGSWITCH_OFF && log->number == s->wal_number;
	s->closing = (struct disk_job){ .what = "completing a save",
					.run = retire_wal,
					.done = on_closed };
	disk_submit(DISK_DATA, &s->closing);
}

/* `why` is NULL on success. */
static void end(struct snapshots *s, const char *why)
{
	bool is_save = words(s)->begun_ms != 0;

	if (why && is_save)
		log_error("cannot save %s/%s: %s; the previous file is unchanged%s",
			  s->sup->node.dir, s->sup->node.settings.dbfilename, why,
			  s->is_final ? ", and later changes are LOST" : "");
	else if (why)
		log_warn("export failed: %s", why);
	else if (!is_save)
		log_info("export: complete after %" PRIu64 " ms", clock_mono_ms() - s->begun_ms);
	end_attempt(s);
	close_orders(s);
	s->stage = STAGE_IDLE;
	if (is_save)
		close_save(s, !why);
}

/* ---- the stages ----------------------------------------------------------------------------- */

static void begin(struct snapshots *s, int orders)
{
	s->stage = STAGE_WAITING;
	s->orders = orders;
	s->attempts = 0;
	s->files.place = SNAPSHOT_IN_DATA_DIR;
	s->begun_ms = s->attempt_ms = clock_mono_ms();
	if (orders < 0)
		words(s)->begun_ms = clock_real_ms();
}

/* The copy takes about as much as the arenas, and must leave room for the exporter. */
static bool fits_in_memory(const struct snapshots *s)
{
	const struct node_memory *m = &s->sup->node.clock_page->memory;

	return node_memory_room(m, NODE_TIGHT_PERCENT) / 2 >= (int64_t)m->arenas;
}

static void choose_next_place(struct snapshots *s)
{
	const bool is_memory = s->files.place == SNAPSHOT_IN_DATA_DIR && fits_in_memory(s);

	s->files.place = is_memory ? SNAPSHOT_IN_MEMORY : SNAPSHOT_IN_TMPDIR;
	log_info("export: copying the data from the workers, with temporary files in %s",
		 snapshot_files_where(s->sup, s->files.place));
}

/* The files cannot take the data. */
static void leave_place(struct snapshots *s, const char *why)
{
	if (s->orders < 0 || s->files.place == SNAPSHOT_IN_TMPDIR) {
		end(s, why);
		return;
	}
	end_attempt(s);
	choose_next_place(s);
}

static void advance(struct snapshots *s, bool is_tick);

static void on_files_created(struct supervisor *sup, int err)
{
	struct snapshots *s = sup->snapshots;

	if (err != 0) {
		log_warn("cannot create a snapshot's files in %s: %s",
			 snapshot_files_where(sup, s->files.place), strerror(-err));
		leave_place(s, "no temporary file");
	}
	advance(s, false);
	if (s->stage == STAGE_IDLE)
		sup->node.hooks->helper_ended(&sup->node);
}

static void order_copies(struct snapshots *s)
{
	const struct control_snapshot order = { .number = ++words(s)->number,
						.is_final = s->is_final };

	s->stage = STAGE_COPYING;
	s->wal_number = s->sup->log.number;
	s->attempt_ms = clock_mono_ms();
	memset(s->shard, 0, sizeof(s->shard));
	for (uint32_t i = 0; i < s->sup->node.shards; i++) {
		struct slot *worker = &s->sup->worker[i];

		s->shard[i].generation = worker->generation;
		channel_send(&worker->channel, CONTROL_SNAPSHOT, &order, sizeof(order),
			     s->files.fd[i]);
	}
}

static void create_files(struct snapshots *s)
{
	const bool has_next_place = s->orders >= 0 && s->files.place != SNAPSHOT_IN_TMPDIR;

	if (!s->files.creation)
		snapshot_files_create(s->sup, &s->files, has_next_place ? PLACE_MS : 0,
				      on_files_created);
}

/* A shutdown must get its answer even if a script never ends. */
static bool is_overdue(const struct snapshots *s)
{
	return is_shutting_down(&s->sup->node) &&
	       clock_mono_ms() - s->attempt_ms >
		       (uint64_t)s->sup->node.settings.shutdown_deadline_ms;
}

static void await_workers(struct snapshots *s)
{
	const struct supervisor *sup = s->sup;
	bool are_ready = !is_partial(sup);

	if (sup->node.clock_page->lacks_partitions) {
		end(s, "this node lacks data until it has caught up with its peers");
		return;
	}
	for (uint32_t i = 0; i < sup->node.shards; i++) {
		if (sup->worker[i].policy.state == SLOT_HELD) {
			end(s, "a shard is held");
			return;
		}
		are_ready &= sup->worker[i].policy.state == SLOT_UP &&
			     (s->orders >= 0 || sup->worker[i].log == 0);
	}
	if (!are_ready && is_overdue(s))
		end(s, "a shard is unavailable");
	else if (are_ready && s->files.count == 0)
		create_files(s);
	else if (are_ready && exports_pid(sup) == 0)
		order_copies(s);
}

/* Repeated with each tick, because a proxy may die or have no room. Only the first cut counts, and
 * it is the same one on all shards. */
static void order_cut(struct snapshots *s)
{
	const struct control_snapshot order = { .number = words(s)->number };
	struct slot *proxy = &s->sup->proxy[s->next_proxy++ % s->sup->node.proxies];

	if (proxy->policy.state == SLOT_UP)
		channel_send(&proxy->channel, CONTROL_SNAPSHOT_CUT, &order, sizeof(order), -1);
}

static void start_exporter(struct snapshots *s)
{
	int files = snapshot_files_pack(&s->files);
	int err = files < 0 ? files : exports_convert_snapshot(s->sup, s->orders, files);

	if (files >= 0)
		close(files);

	if (err != 0) {
		log_error("cannot start bulkhead-export: %s", strerror(-err));
		end(s, "no exporter");
		return;
	}
	close_orders(s);
	s->stage = STAGE_EXPORTING;
}

static void watch_workers(struct snapshots *s, bool is_tick)
{
	uint32_t shards = s->sup->node.shards, started = 0, copied = 0, written = 0;

	for (uint32_t i = 0; i < shards; i++) {
		uint32_t state = s->shard[i].report.state;

		if (state == SNAPSHOT_FAILED) {
			leave_place(s, "the snapshot of a shard has failed");
			return;
		}
		if (state != SNAPSHOT_WRITTEN && !is_same_worker(s, i)) {
			if (++s->attempts == ATTEMPTS_MAX)
				end(s, "workers keep restarting");
			else
				end_attempt(s);
			s->attempt_ms = clock_mono_ms();
			return;
		}
		started += s->shard[i].has_reported;
		copied += state == SNAPSHOT_COPIED;
		written += state == SNAPSHOT_WRITTEN;
	}
	if (written == shards) {
		start_exporter(s);
	} else if (started < shards && is_overdue(s)) {
		end(s, "a shard is busy");
	} else if (s->stage == STAGE_COPYING && copied == shards) {
		s->stage = STAGE_CUTTING;
		s->covers = last_request(s->sup);
		order_cut(s);
	} else if (s->stage == STAGE_CUTTING && is_tick) {
		order_cut(s);
	}
}

/* The proxy closes its end when the client has left or has been sent an error. */
static bool is_abandoned(const struct snapshots *s)
{
	return s->orders >= 0 && poll(&(struct pollfd){ .fd = s->orders }, 1, 0) > 0;
}

static void advance(struct snapshots *s, bool is_tick)
{
	if (s->stage == STAGE_IDLE || s->stage >= STAGE_EXPORTING)
		return;
	if (s->sup->node.settings.appendonly && s->orders < 0)
		end(s, "appendonly was turned on");
	else if (is_abandoned(s))
		end(s, "its client is no longer waiting");
	else if (s->orders >= 0 && s->stop_save == STOP_SAVE_DUE)
		end(s, "the save for a shutdown goes first");
	else if (s->stage == STAGE_WAITING)
		await_workers(s);
	else if (is_partial(s->sup))
		end_attempt(s);
	else if (s->files.place == SNAPSHOT_IN_MEMORY &&
		 node_memory_room(&s->sup->node.clock_page->memory, NODE_TIGHT_PERCENT) < 0)
		leave_place(s, "not enough memory");
	else
		watch_workers(s, is_tick);
}

static bool is_save_due(const struct snapshots *s)
{
	const struct supervisor *sup = s->sup;
	const struct node_snapshots *n = words(s);
	uint64_t age_ms = clockpage_age_ms(sup->node.clock_page, n->saved_ms);

	if (last_request(sup) > n->answered || s->stop_save == STOP_SAVE_DUE)
		return true;
	if (clock_mono_ms() < s->retry_ms || !settings_has_save_points(&sup->node.settings))
		return false;
	return n->has_failed ||
	       settings_save_is_due(&sup->node.settings, snapshots_count_changes(sup) - n->changes,
				    age_ms / 1000);
}

void snapshots_turn(struct supervisor *sup)
{
	struct snapshots *s = sup->snapshots;

	s->had_files |= logswitch_has_all(sup);
	if (s->stage == STAGE_IDLE && sup->node.settings.appendonly) {
		words(s)->answered = last_request(sup); /* checkpoints answer them */
		words(s)->has_failed = false;
	} else if (s->stage == STAGE_IDLE && !sup->loader && !sup->node.is_stopping &&
		   is_save_due(s)) {
		begin(s, -1);
		if (s->stop_save == STOP_SAVE_DUE)
			s->stop_save = STOP_SAVE_RUNS;
	}
	if (s->stage == STAGE_IDLE)
		return;
	advance(s, true);
	if (s->stage == STAGE_IDLE)
		sup->node.hooks->helper_ended(&sup->node);
}

bool snapshots_are_busy(const struct supervisor *sup)
{
	return sup->snapshots->stage != STAGE_IDLE;
}

bool snapshots_has_client(const struct supervisor *sup)
{
	return snapshots_are_busy(sup) && words(sup->snapshots)->begun_ms == 0;
}

void snapshots_make_way(struct supervisor *sup)
{
	struct snapshots *s = sup->snapshots;

	if (!s->files.creation || s->orders >= 0 || is_shutting_down(&sup->node))
		return;
	end_attempt(s);
	s->stage = STAGE_IDLE;
	words(s)->begun_ms = 0;
}

uint64_t snapshots_memory(const struct supervisor *sup)
{
	return snapshot_files_memory(&sup->snapshots->files);
}

void snapshots_begin_export(struct supervisor *sup, int orders)
{
	begin(sup->snapshots, orders);
	if (sup->node.settings.appendonly) /* the WAL, in the data directory, has failed */
		choose_next_place(sup->snapshots);
	advance(sup->snapshots, false);
}

void snapshots_reported(struct slot *worker, const struct control_snapshot *report)
{
	struct snapshots *s = worker->sup->snapshots;

	if (report->state > SNAPSHOT_FAILED) {
		slot_violation(worker, "it reports an unknown snapshot state");
		return;
	}
	if ((s->stage != STAGE_COPYING && s->stage != STAGE_CUTTING) ||
	    report->number != words(s)->number)
		return;
	s->shard[worker->index].has_reported = true;
	s->shard[worker->index].report = *report;
	advance(s, false);
	if (s->stage == STAGE_IDLE)
		s->sup->node.hooks->helper_ended(&s->sup->node);
}

void snapshots_exported(struct supervisor *sup, bool is_good)
{
	end(sup->snapshots, is_good ? NULL : "the exporter has failed");
}

bool snapshots_has_saved_data(const struct supervisor *sup)
{
	const struct snapshots *s = sup->snapshots;

	return s->had_files || words(s)->saves > 0 ||
	       (s->stage >= STAGE_EXPORTING && !snapshots_has_client(sup));
}

/* ---- start and stop of the node ------------------------------------------------------------- */

void snapshots_shutdown_asked(struct supervisor *sup, bool is_by_client, uint32_t flags)
{
	sup->snapshots->is_client_shutdown = is_by_client;
	sup->snapshots->shutdown_flags = flags;
	sup->snapshots->stop_save = STOP_SAVE_NONE;
}

enum stop_save snapshots_save_before_stop(struct supervisor *sup)
{
	struct snapshots *s = sup->snapshots;

	if (s->stop_save == STOP_SAVE_NONE)
		s->stop_save = STOP_SAVE_DUE;
	/* A client may take as long as it likes to read its export. */
	if (s->stage == STAGE_EXPORTING && snapshots_has_client(sup))
		exports_cancel(sup);
	return s->stop_save;
}

/* Redis' rule; `is_implied` has the effect of SHUTDOWN SAVE. */
static bool is_save_due_at_stop(const struct supervisor *sup, bool is_implied)
{
	uint32_t flags = sup->snapshots->shutdown_flags;

	return (sup->node.was_ready || sup->node.is_adopted) && !(flags & SHUTDOWN_NOSAVE) &&
	       !is_partial(sup) &&
	       (is_implied || (flags & SHUTDOWN_SAVE) ||
		settings_has_save_points(&sup->node.settings));
}

bool snapshots_save_at_stop(const struct supervisor *sup)
{
	return !sup->node.settings.appendonly && is_save_due_at_stop(sup, false);
}

bool snapshots_export_at_stop(const struct supervisor *sup)
{
	const int when = sup->node.settings.rdb_on_save;

	return sup->node.settings.appendonly && when != RDB_ON_SAVE_NO &&
	       is_save_due_at_stop(sup,
				   when == RDB_ON_SAVE_YES && sup->snapshots->is_client_shutdown);
}

static bool is_already_saved(const struct snapshots *s)
{
	return s->stop_save == STOP_SAVE_DONE &&
	       snapshots_count_changes(s->sup) == words(s)->changes;
}

bool snapshots_finish(struct supervisor *sup)
{
	struct snapshots *s = sup->snapshots;

	if (s->has_finished || s->stage >= STAGE_EXPORTING)
		return s->stage != STAGE_IDLE;
	s->has_finished = true;
	if (s->stage != STAGE_IDLE) { /* its cut cannot come any more */
		end_attempt(s);
		close_orders(s);
		s->stage = STAGE_IDLE;
		words(s)->begun_ms = 0;
	}
	if (!snapshots_save_at_stop(sup) || is_already_saved(s))
		return false;
	log_info("saving before the workers stop");
	s->is_final = true;
	s->covers = last_request(sup);
	begin(s, -1);
	advance(s, false);
	return s->stage != STAGE_IDLE;
}

void snapshots_loaded(struct supervisor *sup)
{
	words(sup->snapshots)->changes = snapshots_count_changes(sup);
}

void snapshots_open(struct supervisor *sup)
{
	struct snapshots *s = mem_calloc(1, sizeof(*s));

	s->sup = sup;
	s->orders = -1;
	s->had_files = faccessat(sup->node.dir_fd, sup->node.settings.dbfilename, F_OK, 0) == 0 ||
		       logswitch_has_all(sup) ||
		       (sup->node.is_adopted && log_count_shards(sup->node.dir_fd) > 0);
	sup->snapshots = s;
	words(s)->begun_ms = 0;
	snapshot_files_remove_stale(sup);
}
