/* The shard's log as the worker's main thread sees it.
 *
 *   request → tx_commit: data, positions, reply and frame at once
 *     → log_turn: the writer may have it
 *     → appendfsync everysec, no: the reply is shown when the mirror or a WAL file has the frame,
 *       which is normally at once
 *     → always: the reply is shown when everything that was committed before it is final
 *       (log/parts.h); meanwhile the next requests run, and one sync serves all that wait
 *
 * When the disk refuses, writes are refused, by the proxies and here. What was committed before
 * stays in the buffer and is written when the disk takes it.
 */
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/param.h>
#include <sys/timerfd.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/atomic.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/base/thread.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/log/unsynced.h"
#include "bulkhead/store/tx.h"
#include "request/request.h"
#include "wal/log-local.h"
#include "wal/wal.h"

enum {
	AWAIT_NS = 200000,
	SEGMENT_BYTES = 64 << 20,
	FINAL_MS = 2000,  /* at shutdown, for the other shards' disks */
	STOP_MS = 5000,   /* for a disk that refuses */
	RESTART_MS = 500, /* for a sync, while clients wait for a restart */
	ROOM_MS = 10000,  /* for room in the buffer */
	NAP_NS = 250000,
	WATCH_MS = 10,        /* between two looks for other shards' disk errors */
	SETTLE_NS = 10000000, /* between two looks at their progress, while no reply waits for it */
	HURRY_MS = 100,       /* between two syncs for their sake */
	LATE_PART_MS = 2000,  /* appendfsync no: an escrow may then need all shards' logs */
	RELEASE_BYTES = 256 << 10,
	/* Below this rate, page faults cost so little that the buffer does not stay resident. */
	BUSY_BYTES_PER_S = 1 << 20,
	CALM_MS = 500,
	TICK_RELEASE_BYTES = 4 << 20,
};

static struct log_words *words(const struct worker *w)
{
	return &w->page->log;
}

/* ---- start and end ---- */

static const struct log_words *peer_words(void *arg, unsigned shard)
{
	const struct worker *w = arg;
	return &w->peers[shard].page->log;
}

void log_prepare(struct worker *w)
{
	if (w->go.log == 0)
		return;
	static struct worker_log the_log;
	struct worker_log *log = &the_log;
	int bell = doorbell_create();
	if (bell < 0)
		fatal(EX_OSERR, "cannot create an eventfd for the WAL: %s", strerror(-bell));
	log->write_timer = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
	if (log->write_timer < 0)
		fatal(EX_OSERR, "cannot create a timer for the WAL: %m");
	log->w = w;
	log->peers = (struct wal_peers){ w->index, w->shards, peer_words, w };
	log->answer_fd = -1;
	log->next_fd = -1;
	log->writer_bell = (struct doorbell){ .fd = bell, .sleeper = &log->sleep };
	log->worker_bell = (struct doorbell){ .fd = w->own_bell, .sleeper = &w->page->sleep };
	log->writer = (struct wal_writer){ .page = w->page,
					   .io = &wal_disk,
					   .shard = w->index,
					   .shards = w->shards,
					   .segment_bytes = SEGMENT_BYTES,
					   .dir_fd = -1,
					   .file.fd = -1,
					   .spare.fd = -1 };
	w->log = log;
	log_apply_settings(w);
	thread_start("wal", log_writer_main, log);
}

static void maintain_unsynced(struct worker *w)
{
	const bool is_wanted = w->log && w->log->fsync == FSYNC_ALWAYS;
	if (w->log)
		w->log->wal.notes_keys = is_wanted;
	unsynced_maintain(&w->shard, is_wanted);
}

/* Returns the value of appendfsync that is in effect. */
static enum settings_appendfsync sync_mode(const struct settings *s)
{
	/* A node counts for a commit only with what it has on disk. */
	if (cluster_mode(s).replies_need_majority)
		return FSYNC_ALWAYS;
	/* Peers wait for a member's writes to become durable before they leave or drop a copy,
	 * and a replica waits for that before it serves a full sync. */
	if (s->appendfsync == FSYNC_NO && (cluster_mode(s).is_member || s->replicaof[0]))
		return FSYNC_EVERYSEC;
	return (enum settings_appendfsync)s->appendfsync;
}

void log_apply_settings(struct worker *w)
{
	if (!w->log)
		return;
	atomic_store_explicit(&w->log->fsync, sync_mode(&w->settings), memory_order_relaxed);
	if (w->shard.journal.wal)
		maintain_unsynced(w);
	doorbell_kick(w->log->writer_bell.fd); /* under appendfsync no, it sleeps without a timer */
}

static void kick(struct worker_log *log)
{
	doorbell_kick(log->writer_bell.fd);
}

void log_begin_files(struct worker_log *log)
{
	bool has_spare = log->writer.spare.fd >= 0; /* the writer's own from the next line on */
	wal_hand_over(words(log->w), words(log->w)->end, words(log->w)->last_key);
	atomic_store_explicit(&log->order, WRITER_RUNS, memory_order_release);
	if (!has_spare)
		log_ask_next(log);
	kick(log);
}

static bool is_written(struct worker_log *log)
{
	return load_acquire(&words(log->w)->written) == load_acquire(&words(log->w)->committed);
}

bool log_is_synced(struct worker_log *log)
{
	return is_written(log) &&
	       load_acquire(&words(log->w)->synced) == load_acquire(&words(log->w)->committed) &&
	       log->writer.file.fd >= 0;
}

void log_report(struct worker_log *log)
{
	uint32_t error = atomic_load_explicit(&words(log->w)->error, memory_order_acquire);
	if (error == log->told_error)
		return;
	log->told_error = error;
	if (error != 0)
		log_error("the WAL of shard %u cannot be written: %s; rejecting writes, and "
			  "keeping earlier ones in memory until the disk accepts them",
			  log->w->index, strerror((int)error));
	else
		log_info("the WAL of shard %u is writable again", log->w->index);
}

void log_await(struct worker_log *log, bool (*is_done)(struct worker_log *log))
{
	while (!is_done(log)) {
		atomic_store_explicit(&log->must_sync, true, memory_order_release);
		kick(log);
		if (!log->w->was_started)
			log->w->hooks.read_control(log->w); /* brings the next file */
		if (log->w->is_orphan && !log->w->was_started)
			_exit(EX_OK);
		log_turn(log->w);
		crashpage_beat(log->w->crash);
		log->w->page->stats.log_waited_ms = clock_mono_ms();
		nanosleep(&(struct timespec){ .tv_nsec = AWAIT_NS }, NULL);
	}
}

/* Until then nobody waits for its disk. */
static bool counts(const struct worker_log *log)
{
	return atomic_load_explicit(&words(log->w)->base, memory_order_relaxed) == LOG_BASE_COUNTS;
}

/* Does a successor need what the disk does not take? */
static bool is_wanted(const struct worker_log *log)
{
	return log->w->settings.appendonly && counts(log);
}

static bool has_live_proxy(const struct worker *w)
{
	for (unsigned i = 0; i < w->links_used; i++) {
		if (w->links[i].in_use && !w->links[i].is_dead)
			return true;
	}
	return false;
}

/* Clients wait during a restart, and the successor finds the end of the WAL in shared memory. */
static bool is_restart(const struct worker_log *log)
{
	return log->w->is_upgrading || (has_live_proxy(log->w) && !log->w->is_orphan);
}

/* A disk that refuses has had its time. In a restart, so has a slow one. */
static bool refuses_for_long(const struct worker_log *log)
{
	uint64_t waited_ms = clock_mono_ms() - log->stopped_ms;

	if (is_restart(log))
		return log->told_error != 0 || waited_ms >= RESTART_MS;
	return log->told_error != 0 && waited_ms >= (is_wanted(log) ? STOP_MS : 0);
}

static bool has_synced_all(struct worker_log *log)
{
	return log_is_synced(log) || refuses_for_long(log);
}

/* Only how far the log is final may be missing then. */
static bool has_ended(struct worker_log *log)
{
	return atomic_load_explicit(&log->has_ended, memory_order_acquire) || refuses_for_long(log);
}

/* Recovery takes a corrupt frame above the recorded durable LSN for a torn write, and drops it. So
 * a node that shuts down waits until its last cross-shard transactions are synced on all their
 * shards. A restart, which clients wait for, leaves that to the successor. */
static bool may_end(struct worker_log *log)
{
	const struct log_words *l = words(log->w);
	uint64_t waited_ms = clock_mono_ms() - log->stopped_ms;
	return load_acquire(&l->stable) == load_acquire(&l->end) || !is_wanted(log) ||
	       has_live_proxy(log->w) || waited_ms >= FINAL_MS ||
	       waited_ms >= (uint64_t)log->w->settings.shutdown_deadline_ms / 2;
}

/* All clients wait during an upgrade, so the sync is left to the successor, as after a kill. The
 * page cache has the frames even if no successor comes. */
static void write_without_sync(struct worker_log *log)
{
	kick(log);
	while (!is_written(log) && !refuses_for_long(log)) {
		nanosleep(&(struct timespec){ .tv_nsec = AWAIT_NS }, NULL);
		log_turn(log->w);
	}
}

void log_stop(struct worker *w)
{
	struct worker_log *log = w->log;
	if (!log || log->order != WRITER_RUNS)
		return;
	log->stopped_ms = clock_mono_ms();
	log_turn(w);
	if (w->is_upgrading) {
		write_without_sync(log);
		return;
	}
	log_await(log, has_synced_all);
	if (!log_is_synced(log)) {
		if (!is_wanted(log) || (is_restart(log) && log->told_error == 0))
			return;
		log_error("the end of the WAL is not on disk: a restarted worker can still "
			  "write it, but it is lost if the whole server stops");
		return;
	}
	log_turn(w); /* how far it is final is the last thing that is written */
	log_await(log, may_end);
	atomic_store_explicit(&log->order, WRITER_ENDS, memory_order_release);
	log_await(log, has_ended);
	if (is_written(log) && !is_restart(log))
		mirror_file_empty(log);
}

/* ---- while it runs ---- */

static void hand_over(struct worker_log *log)
{
	struct log_words *l = words(log->w);
	uint64_t end = load_acquire(&l->end);
	if (end != wal_kept_lsn(l))
		mirror_file_update(log);
	if (end == load_acquire(&l->committed))
		return;
	/* Other shards acknowledge later writes once this is synced. If this worker crashes, those
	 * can leave for the peers only behind its parts. */
	if (log->w->replication.replica != NULL && !log->w->shard.tx.is_open)
		backlog_publish(&log->w->shard);
	wal_hand_over(l, end, l->last_key);
	log_schedule_write(log);
}

/* Has the open transaction waited for so long that it can only be the disk? */
static bool has_waited_long(struct worker_log *log)
{
	uint64_t now = clock_mono_ms();
	if (log->room_tx != log->w->shard.tx.id) {
		log->room_tx = log->w->shard.tx.id;
		log->room_ms = now;
	}
	return now - log->room_ms > ROOM_MS;
}

/* The written position at which the disk has last stalled. The limit for a small node only paces
 * writes: it must not stop a shard whose disk has failed while the buffer still has room. */
static uint64_t stalled_at = UINT64_MAX;

static bool ends_pacing(struct worker_log *log)
{
	enum { PACING_MS_MAX = 250 };
	if (log->wal.unwritten_max == UINT64_MAX ||
	    (log->told_error == 0 && clock_mono_ms() - log->room_ms < PACING_MS_MAX))
		return false;
	stalled_at = load_acquire(&words(log->w)->written);
	log->wal.unwritten_max = UINT64_MAX;
	return true;
}

/* The buffer is full: the disk is slower than the clients. In an open transaction. */
static void wait_for_writer(struct wal *wal)
{
	struct worker_log *log = (struct worker_log *)(void *)wal;
	struct worker *w = log->w;
	bool is_hopeless = has_waited_long(log);
	w->page->stats.log_waits++;
	w->page->stats.log_waited_ms = clock_mono_ms();
	hand_over(log); /* the open transaction has no frame yet */
	log_report(log);
	if (ends_pacing(log))
		return;
	/* Other shards may have committed their parts of a split write, so this one has to wait. */
	const bool may_fail = w->shard.tx.refuge && !(w->running && w->running->is_part);
	if ((log->told_error != 0 || is_hopeless) && may_fail)
		tx_out_of_room(&w->shard, TX_SHORT_OF_LOG, "the WAL cannot be written");
	kick(log);
	crashpage_beat(w->crash);
	nanosleep(&(struct timespec){ .tv_nsec = AWAIT_NS }, NULL);
}

/* A predecessor's log has ended: who waits for it is answered. */
static void forget_log(struct shardpage *page)
{
	struct checkpoint_words *c = &page->checkpoint;
	if (c->wanted != c->answered || c->reload_wanted != c->reloaded)
		atomic_store_explicit(&c->error, ECANCELED, memory_order_relaxed);
	page->log.number = 0;
	atomic_store_explicit(&page->log.base, LOG_BASE_NONE, memory_order_relaxed);
	atomic_store_explicit(&page->log.others_error, 0, memory_order_relaxed);
	atomic_store_explicit(&page->log.error, 0, memory_order_release);
	atomic_store_explicit(&c->waits_for, 0, memory_order_release);
	atomic_store_explicit(&c->begun_ms, 0, memory_order_release);
	atomic_store_explicit(&c->reloaded, c->reload_wanted, memory_order_release);
	atomic_store_explicit(&c->files_answered, c->files_wanted, memory_order_release);
	atomic_store_explicit(&c->answered, c->wanted, memory_order_release);
}

/* Not before a predecessor's open transaction is over. */
static struct wal_sectioner *sectioner(struct worker_log *log)
{
	if (!log->has_sections)
		wal_sectioner_init(&log->wal.sectioner, words(log->w), &log->peers);
	log->has_sections = true;
	return &log->wal.sectioner;
}

void log_attach(struct worker *w)
{
	if (!w->log) {
		forget_log(w->page);
	} else if (!w->shard.journal.wal) {
		(void)sectioner(w->log);
		wal_attach(&w->log->wal, &w->shard, wait_for_writer);
		mirror_file_attach(w->log);
	}
	maintain_unsynced(w);
}

uint64_t log_settle(struct worker_log *log)
{
	struct worker *w = log->w;
	uint64_t escrow_key = 0;
	for (unsigned s = 0; s < w->shards; s++)
		escrow_key = MAX(escrow_key, load_acquire(&w->clock->escrow.kept[s]));
	wal_keep(words(w), load_acquire(&w->clock->escrow.kept[w->index]));
	return wal_settle(w->page, &log->peers, wal_needs_met(sectioner(log), escrow_key));
}

/* ---- syncs that other shards wait for ---- */

static bool is_unsynced(const struct worker *w)
{
	return load_acquire(&words(w)->synced) != load_acquire(&words(w)->committed);
}

static bool is_any_urgent(const struct worker *w)
{
	for (unsigned s = 0; s < w->shards; s++) {
		const struct log_words *l = &worker_page_of(w, s)->log;
		const uint64_t urgent = load_acquire(&l->urgent);
		if (urgent != 0 && urgent > load_acquire(&l->stable))
			return true;
	}
	/* A batch that the escrow has ended lacks this shard's requests until they are synced. */
	return load_acquire(&w->clock->escrow.is_pending) ||
	       load_acquire(&words(w)->disk_key) < MIN(load_acquire(&words(w)->committed_key),
						       load_acquire(&w->clock->escrow.key));
}

static void sync_now(struct worker_log *log)
{
	atomic_store_explicit(&log->must_sync, true, memory_order_release);
	kick(log);
}

static void sync_if_urgent(struct worker_log *log)
{
	if (log->fsync == FSYNC_ALWAYS || !is_any_urgent(log->w) || !is_unsynced(log->w) ||
	    clock_mono_ms() - log->hurried_ms < HURRY_MS)
		return;
	log->hurried_ms = clock_mono_ms();
	sync_now(log);
}

static void urge_others(struct worker *w, uint64_t lsn)
{
	if (lsn <= load_acquire(&words(w)->urgent) || lsn <= load_acquire(&words(w)->stable))
		return;
	wal_seal_needs(sectioner(w->log));
	atomic_store_explicit(&words(w)->urgent, lsn, memory_order_release);
	if (w->log->fsync != FSYNC_ALWAYS)
		fence_ring(w, UINT64_MAX);
}

/* Under appendfsync no, the others may not sync for a long time. But the archive waits for a file
 * that is full, an escrow for all that was acknowledged before its operations, and an idle worker
 * would have to keep looking. */
static void urge_if_overdue(struct worker_log *log)
{
	const struct log_words *l = words(log->w);
	const bool has_late_part = l->part_head != l->part_tail &&
				   clock_mono_ms() - log->patience.since_ms >= LATE_PART_MS;
	const bool is_idle =
		load_acquire(&l->synced) == load_acquire(&l->end) && l->part_head == l->part_tail;
	if (log->fsync == FSYNC_NO &&
	    (has_late_part || is_idle || load_acquire(&l->file) != log->last_file))
		urge_others(log->w, load_acquire(&l->synced));
	log->last_file = load_acquire(&l->file);
}

void log_serve_others(struct worker *w)
{
	if (!w->log || w->log->order == WRITER_WAITS || w->shards == 1)
		return;
	hand_over(w->log);
	sync_if_urgent(w->log);
}

/* Returns the shards that have synced more than is final. */
static uint64_t find_waiting(const struct worker *w)
{
	uint64_t waiting = 0;
	for (unsigned s = 0; s < w->shards; s++) {
		const struct log_words *l = s != w->index ? &w->peers[s].page->log : NULL;
		if (l && load_acquire(&l->stable) < load_acquire(&l->synced))
			waiting |= 1ull << s;
	}
	return waiting;
}

/* ---- the buffer's memory ---- */

/* Not by the writer: until `written` has passed the frame, a successor may need it. */
static void free_long_frame(struct worker_log *log)
{
	struct worker *w = log->w;
	uint64_t end = load_acquire(&words(w)->long_end);
	if (load_acquire(&words(w)->written) < end)
		return;
	spill_keep(NULL); /* also after a rollback */
	if (end == w->freed_long_frame)
		return;
	w->freed_long_frame = end;
	(void)region_punch(w->page, SHARDPAGE_LONG_FRAME_OFFSET, SHARDPAGE_LONG_FRAME_BYTES);
}

static bool has_pages_to_release(const struct worker_log *log)
{
	return SHARDPAGE_LOG_BYTES >= RELEASE_BYTES &&
	       log->released + RELEASE_BYTES <= load_acquire(&words(log->w)->written);
}

/* Returns up to `bytes` of the buffer's written pages to the kernel. */
static void release_buffer(struct worker_log *log, uint64_t bytes)
{
	struct worker *w = log->w;
	const uint64_t size = SHARDPAGE_LOG_BYTES;
	const uint64_t end = load_acquire(&words(w)->end) + w->shard.journal.staged;
	if (log->released + size < end) /* the ring has wrapped over these */
		log->released = (end - size + RELEASE_BYTES - 1) / RELEASE_BYTES * RELEASE_BYTES;
	for (; bytes >= RELEASE_BYTES && has_pages_to_release(log); bytes -= RELEASE_BYTES) {
		(void)region_punch(w->page, SHARDPAGE_LOG_OFFSET + log->released % size,
				   RELEASE_BYTES);
		log->released += RELEASE_BYTES;
	}
}

/* Returns true if the buffers of all shards would take much of the memory that the data needs. */
static bool is_node_small(const struct worker *w)
{
	return pool_limit(POOL_WAL_BUFFERS, w->shard.node_part_bytes) < SHARDPAGE_LOG_BYTES;
}

void log_tick(struct worker *w)
{
	struct worker_log *log = w->log;
	if (!log || log->order == WRITER_WAITS)
		return;
	const uint64_t end = load_acquire(&words(w)->end), now_ms = clock_mono_ms();
	if ((end - log->tick_end) * (uint64_t)w->settings.hz >= BUSY_BYTES_PER_S)
		log->busy_ms = now_ms;
	log->tick_end = end;
	wal_seal_needs(sectioner(log));
	if (now_ms - log->busy_ms >= CALM_MS)
		release_buffer(log, TICK_RELEASE_BYTES);
	mirror_file_tick(log, now_ms, now_ms - log->busy_ms >= CALM_MS);
}

static bool waits_for_others(const struct worker *w)
{
	const struct log_words *l = words(w);
	return l->part_head != l->part_tail || load_acquire(&l->stable) < load_acquire(&l->synced);
}

bool log_needs_tick(const struct worker *w)
{
	return w->log && (waits_for_others(w) || has_pages_to_release(w->log) ||
			  (is_unsynced(w) && is_any_urgent(w)));
}

static bool wants_next(const struct worker_log *log)
{
	return atomic_load_explicit(&log->wants_next, memory_order_relaxed) && log->next_fd < 0 &&
	       (log->next_failed_ms == 0 || clock_mono_ms() - log->next_failed_ms >= OPEN_RETRY_MS);
}

/* Returns the time until which the writer waits for more requests, or 0. */
static uint64_t group_deadline(const struct worker_log *log)
{
	uint64_t ends_ns = atomic_load_explicit(&log->group_ends_ns, memory_order_relaxed);
	return ends_ns != log->ended_group_ns ? ends_ns : 0;
}

static void end_group(struct worker_log *log)
{
	uint64_t ends_ns = group_deadline(log);
	if (ends_ns == 0 || clock_mono_ns() < ends_ns)
		return;
	log->ended_group_ns = ends_ns;
	kick(log);
}

void log_note_client(struct worker *w, uint64_t client_id)
{
	struct worker_log *log = w->log;
	if (w->shard.journal.frame.len == 0 || client_id == log->last_writer)
		return;
	log->last_writer = client_id;
	atomic_store_explicit(&log->writers, load_acquire(&log->writers) + 1, memory_order_relaxed);
}

/* It reads every shard's page, so not in every turn, unless writes are being refused. */
static void watch_others(struct worker_log *log)
{
	uint64_t now_ms = clock_mono_ms();
	if (now_ms - log->watched_ms < WATCH_MS && words(log->w)->others_error == 0)
		return;
	log->watched_ms = now_ms;
	wal_note_others_error(words(log->w), &log->peers, &log->patience, log->fsync != FSYNC_NO,
			      now_ms);
}

/* While writes come in and no reply waits for the result, most turns leave this to a later one or
 * to the tick. */
static bool is_settling_due(const struct worker_log *log, bool is_writing)
{
	const struct worker *w = log->w;
	if (load_acquire(&words(w)->synced) != log->last_synced || words(w)->others_error != 0)
		return true;
	return waits_for_others(w) && (log->fsync == FSYNC_ALWAYS || !is_writing ||
				       w->last_ns - log->settled_ns >= SETTLE_NS);
}

static void settle_and_tell(struct worker_log *log)
{
	struct worker *w = log->w;
	const uint64_t synced = load_acquire(&words(w)->synced);
	const bool has_synced = synced != log->last_synced;
	log->last_synced = synced;
	log->settled_ns = w->last_ns;
	uint64_t tell = log_settle(log);
	/* Each operation is final when the others have heard of the one before it. Where shards
	 * work, they hear of it soon; where all is quiet, they sleep. */
	const bool is_quiet = synced == load_acquire(&words(w)->end);
	if (log->fsync != FSYNC_ALWAYS && (has_synced || (is_quiet && tell != 0)))
		tell = (is_quiet ? tell : 0) | find_waiting(w);
	else if (log->fsync != FSYNC_ALWAYS)
		tell = 0;
	if (tell != 0)
		fence_ring(w, tell);
	if (counts(log) && words(w)->is_complete) {
		watch_others(log);
		urge_if_overdue(log);
	}
}

/* The fence pairs with the one before a proxy's sleep (proxy/routing/withheld.c). */
static void wake_withholding(struct worker_log *log)
{
	struct worker *w = log->w;
	const uint64_t key = wal_kept_key(words(w));
	if (log->told_key == key)
		return;
	log->told_key = key;
	atomic_thread_fence(memory_order_seq_cst);
	for (unsigned slot = 0; slot < w->proxy_count; slot++) {
		if ((w->live_proxies >> slot & 1) &&
		    atomic_load(&w->proxypages[slot]->awaits_parts))
			doorbell_ring(&w->proxy_bells[slot]);
	}
}

/* The fence: a proxy stores `disk_waits` before it looks at `stable`. */
static void serve_disk_waits(struct worker_log *log)
{
	struct worker *w = log->w;
	const uint64_t stable = load_acquire(&words(w)->stable);
	const bool has_news = stable != log->told_stable;
	uint64_t requests = 0;
	log->told_stable = stable;
	if (has_news)
		atomic_thread_fence(memory_order_seq_cst);
	for (unsigned slot = 0; slot < w->proxy_count; slot++) {
		requests += load_acquire(&w->proxypages[slot]->sync_requests);
		if (has_news && (w->live_proxies >> slot & 1) &&
		    w->proxypages[slot]->disk_waits != 0)
			doorbell_ring(&w->proxy_bells[slot]);
	}
	if (requests != log->sync_requests)
		log_sync_for_client(w);
	log->sync_requests = requests;
}

void log_turn(struct worker *w)
{
	struct worker_log *log = w->log;
	if (!log || log->order == WRITER_WAITS)
		return;
	hand_over(log);
	wake_withholding(log);
	end_group(log);
	free_long_frame(log);
	log->wal.unwritten_max = UINT64_MAX;
	if (is_node_small(w)) {
		release_buffer(log, SHARDPAGE_LOG_BYTES);
		if (load_acquire(&words(w)->written) != stalled_at)
			log->wal.unwritten_max =
				pool_limit(POOL_TIGHT_WAL, w->shard.node_part_bytes) +
				w->usage.room_bytes / w->shards / 2;
		claim_note_growth(w);
	}
	const uint64_t end = load_acquire(&words(w)->end);
	const bool is_writing = end != log->turn_end;
	log->turn_end = end;
	if (is_settling_due(log, is_writing))
		settle_and_tell(log);
	if (!is_writing || w->last_ns - log->urgency_ns >= SETTLE_NS) { /* or the tick does it */
		log->urgency_ns = w->last_ns;
		sync_if_urgent(log);
	}
	serve_disk_waits(log);
	log_report(log);
	if (wants_next(log))
		log_ask_next(log);
	mirror_file_ask(log);
}

void log_hurry(struct worker *w)
{
	if (w->log->order != WRITER_WAITS) {
		hand_over(w->log);
		urge_others(w, load_acquire(&words(w)->committed));
	}
	sync_now(w->log);
}

void log_sync_for_client(struct worker *w)
{
	if (w->log != NULL && load_acquire(&words(w)->stable) < load_acquire(&words(w)->end))
		log_hurry(w);
}

void log_leave_file(struct worker *w)
{
	atomic_store_explicit(&w->log->leaves_file, true, memory_order_release);
	kick(w->log);
}

bool log_leaves_file(const struct worker *w)
{
	return atomic_load_explicit(&w->log->leaves_file, memory_order_acquire) &&
	       w->log->next_failed_ms == 0 &&
	       atomic_load_explicit(&w->page->log.error, memory_order_relaxed) == 0;
}

/* ---- operations over several shards ---- */

/* While a disk refuses none will become free, and parts share a place. */
static bool has_room_for_part(struct worker_log *log)
{
	return wal_has_room_for_part(words(log->w)) || log_words_refusal(words(log->w)) != 0;
}

void log_make_room_for_part(struct worker *w)
{
	if (w->log && w->log->fsync == FSYNC_ALWAYS && is_wanted(w->log) &&
	    !has_room_for_part(w->log))
		log_await(w->log, has_room_for_part);
}

static void note_operation(struct worker *w, uint64_t sequence, uint64_t shards)
{
	const uint64_t all = UINT64_MAX >> (BH_SHARDS_MAX - w->shards);
	w->shard.journal.key = sequence;
	w->shard.journal.shards = (shards & all) | 1ull << w->index;
}

void log_note_part(struct worker *w, const struct request_head *head)
{
	if (w->log && head->kind == REQUEST_MULTI && head->command < COMMAND__COUNT &&
	    command_is_logged(&command_table[head->command]))
		note_operation(w, head->order, head->shards);
}

void log_note_marker(struct worker *w, const struct request_head *marker)
{
	if (!w->log || marker->shards == 0 ||
	    words(w)->key_base + marker->order <= words(w)->last_key)
		return;
	note_operation(w, marker->order, marker->shards);
	w->log->wal.sectioner.begins_batch = marker->kind == REQUEST_BATCH_BEGIN;
}

void log_abandon_batch(struct worker *w, unsigned slot)
{
	const struct log_words *l = words(w);
	if (!w->log || !wal_is_in_batch(l) || ((l->part_key - l->key_base) & 255) != slot)
		return;
	tx_begin(&w->shard);
	note_operation(w, l->part_key - l->key_base, l->part_shards);
	tx_commit(&w->shard);
}

/* ---- sections ---- */

void log_note_arrival(struct worker *w)
{
	if (w->log)
		wal_note_arrival(&w->log->wal.sectioner);
}

void log_release(struct worker *w)
{
	hand_over(w->log);
	wal_release(words(w), UINT64_MAX);
}

bool log_begin_section(struct worker *w)
{
	if (w->shards == 1)
		return true;
	if (!wal_has_room(words(w), sizeof(struct wal_frame) + WAL_OPENING_MAX))
		return false;
	tx_begin(&w->shard);
	wal_force_section(&w->log->wal.sectioner);
	tx_commit(&w->shard);
	return true;
}

/* ---- replies ---- */

static bool reads_durable_keys(const struct worker *w, const struct exec *x)
{
	static struct scratch memory;
	if ((x->cmd->flags & (CMD_READONLY | CMD_INTERNAL | CMD_SCRIPT)) != CMD_READONLY ||
	    (x->cmd->traits & TRAIT_KEY_PATTERNS))
		return false;
	struct key_ref *keys = scratch_take(&memory, x->argc * sizeof(*keys));
	const int count = command_keys(x->cmd, x->argc, x->argv, keys, x->argc);
	for (int i = 0; i < count; i++) {
		struct key k;
		key_init(&k, x->argv[keys[i].index].ptr, x->argv[keys[i].index].len);
		if (unsynced_has(w->page, &k))
			return false;
	}
	return count > 0;
}

bool log_exempts(const struct worker *w, const struct exec *x)
{
	return log_words_refusal(words(w)) != 0 && w->log->fsync == FSYNC_ALWAYS &&
	       reads_durable_keys(w, x);
}

/* Without appendfsync always, replies wait only for frames that the mirror has not taken. */
static bool shows_kept(struct worker_log *log, struct link *l, uint64_t *applied,
		       uint64_t *reply_tail)
{
	const uint64_t end = load_acquire(&words(log->w)->end);
	const uint64_t limit = counts(log) ? mirror_file_reply_limit(log) : UINT64_MAX;
	wal_release(words(log->w), limit);
	if (end <= limit) {
		l->held_count = 0;
		return true;
	}
	link_hold(l, (struct held_replies){ end, *applied, *reply_tail });
	unsigned n = 0;
	while (n < l->held_count && l->held[n].end <= limit)
		n++;
	if (n < l->held_count && (log->mirror.awaited == 0 || l->held[n].end < log->mirror.awaited))
		log->mirror.awaited = l->held[n].end;
	return link_release(l, n, applied, reply_tail);
}

/* All of them wait, for a read may have seen what is not on the disk yet. When the disk refuses,
 * nobody waits: replies are flagged instead, and the proxy answers an error for those with data. */
bool log_shows(struct worker *w, struct link *l, uint64_t *applied, uint64_t *reply_tail)
{
	struct worker_log *log = w->log;
	hand_over(log); /* the next request may take long */
	if (log->fsync != FSYNC_ALWAYS || !counts(log))
		return shows_kept(log, l, applied, reply_tail);
	struct held_replies now = { load_acquire(&words(w)->end), *applied, *reply_tail };
	link_hold(l, now);
	unsigned n = 0;
	uint64_t stable = FAULT_BREAKS("log.reply") ? now.end : load_acquire(&words(w)->stable);
	while (n < l->held_count && l->held[n].end <= stable)
		n++;
	if (n < l->held_count && log_words_refusal(words(w)) != 0) {
		uint64_t from = n > 0 ? l->held[n - 1].reply_tail : l->published_tail;
		link_flag(w, l, MAX(from, l->exempt_tail), now.reply_tail, REPLY_IS_UNSAVED);
		n = l->held_count;
	}
	return link_release(l, n, applied, reply_tail);
}

bool log_has_news(struct worker *w)
{
	if (!w->log || w->log->order == WRITER_WAITS)
		return false;
	if (w->log->mirror.awaited != 0 &&
	    w->log->mirror.awaited <= mirror_file_reply_limit(w->log)) {
		w->log->mirror.awaited = 0;
		return true;
	}
	if (w->log->fsync != FSYNC_ALWAYS)
		return load_acquire(&words(w)->synced) != w->log->last_synced;
	uint64_t before = load_acquire(&words(w)->stable);
	uint32_t error = words(w)->others_error;
	log_turn(w);
	return load_acquire(&words(w)->stable) != before || words(w)->others_error != error;
}

/* Until the writer has synced more, at the latest. */
static void nap(struct worker_log *log, uint64_t ns)
{
	struct pollfd bell = { .fd = log->w->own_bell, .events = POLLIN };
	if (log->w->is_bell_unread)
		doorbell_clear(bell.fd);
	log->w->is_bell_unread = false;
	atomic_store_explicit(&log->is_napping, true, memory_order_relaxed);
	atomic_thread_fence(memory_order_seq_cst); /* with that of tell_main_thread() */
	if (load_acquire(&words(log->w)->synced) == log->last_synced)
		(void)ppoll(&bell, 1, &(struct timespec){ .tv_nsec = (long)ns }, NULL);
	atomic_store_explicit(&log->is_napping, false, memory_order_relaxed);
	doorbell_clear(bell.fd);
}

/* What is run while the writer syncs is answered after the next sync at the earliest. So nobody
 * wakes this thread for each request then: it runs together what has come, and that shares a sync.
 * Other shards may wait for this one, so a nap is short; and when nothing has come in one, the next
 * is a sleep. It also naps while the writer waits for a group. */
bool log_nap(struct worker *w)
{
	struct worker_log *log = w->log;
	if (!log || log->fsync != FSYNC_ALWAYS || !counts(log))
		return false;
	if (load_acquire(&words(w)->stable) < log->last_synced)
		return false; /* replies wait for a word of other shards, which ring for sleepers */
	uint64_t ends_ns = group_deadline(log);
	if (ends_ns != 0) {
		uint64_t now_ns = clock_mono_ns();
		if (now_ns < ends_ns)
			nap(log, ends_ns - now_ns);
		return true;
	}
	uint64_t committed = load_acquire(&words(w)->committed);
	if (committed == log->last_synced || committed == log->napped_at)
		return false;
	log->napped_at = committed;
	nap(log, NAP_NS);
	return true;
}
