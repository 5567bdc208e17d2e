/* The thread that writes the log's files, so that no request waits for a disk unless its reply has
 * to. It touches the log buffer, its words and the files, and nothing else of the worker's: no heap
 * of its own, no settings, no ring.
 *
 * A kill takes it away at any instruction, as the main thread. What it leaves is in order: bytes go
 * to the place that their position says, and `written` and `synced` move after them.
 *
 * A wake-up costs more than a short write. So a frame that the mirror has (log/mirror.h) is
 * written at once only if the last write is an interval old, and otherwise at the end of that
 * interval. The main thread sets the timer for that, so an interval without frames wakes nobody.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/timerfd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/thread.h"
#include "wal/log-local.h"

enum {
	WRITE_INTERVAL_NS = 100000000,
	RETRY_MS = 100, /* after a failure */
	SYNC_MS = 1000, /* appendfsync everysec */
	FILL_BYTES = 256 << 10,
	WRITEBACK_BYTES = 1 << 20,
	/* Zeros that last for a few writes only cost the disk more than they save it. */
	FILL_WRITE_MAX = FILL_BYTES / 4,
	/* Group commit with appendfsync always (ADR 51). */
	GROUP_WRITERS_MIN = 3,
	GROUP_WAIT_MAX_NS = 250000,
	GROUP_LATE_NS = 100000, /* for a main thread that is busy or asleep at the deadline */
};

static void take_next(struct worker_log *log)
{
	int fd = atomic_exchange_explicit(&log->next_fd, -1, memory_order_acquire);
	/* One may be brought twice, if it was asked for again before it had arrived. */
	if (fd >= 0 && (log->writer.spare.fd >= 0 || log->next_number <= log->writer.file.number))
		log->writer.io->close(fd);
	else if (fd >= 0)
		log->writer.spare = (struct wal_file){ .fd = fd, .number = log->next_number };
	atomic_store_explicit(&log->wants_next, log->writer.spare.fd < 0, memory_order_release);
}

static int order(const struct worker_log *log)
{
	return atomic_load_explicit(&log->order, memory_order_acquire);
}

static int mode(const struct worker_log *log)
{
	return atomic_load_explicit(&log->fsync, memory_order_relaxed);
}

static const struct log_words *words(const struct worker_log *log)
{
	return &log->writer.page->log;
}

static uint64_t committed(const struct worker_log *log)
{
	return atomic_load_explicit(&words(log)->committed, memory_order_acquire);
}

/* Other shards' logs are not final without these: they are synced within a second in any mode. */
static bool has_unsynced_parts(const struct worker_log *log)
{
	return atomic_load_explicit(&words(log)->committed_key, memory_order_relaxed) !=
	       atomic_load_explicit(&words(log)->disk_key, memory_order_relaxed);
}

static bool is_all_synced(const struct worker_log *log)
{
	return atomic_load_explicit(&words(log)->synced, memory_order_relaxed) ==
	       atomic_load_explicit(&words(log)->written, memory_order_relaxed);
}

static uint64_t ms_since_sync(const struct worker_log *log)
{
	return (clock_mono_ns() - log->synced_ns) / 1000000;
}

static bool leaves_file(const struct worker_log *log)
{
	return atomic_load_explicit(&log->leaves_file, memory_order_acquire);
}

static bool wants_sync(struct worker_log *log, bool must_sync)
{
	if (leaves_file(log)) {
		log->writer.is_full = true;
		return true;
	}
	if (must_sync || log->writer.file.fd < 0 || order(log) == WRITER_ENDS ||
	    mode(log) == FSYNC_ALWAYS)
		return true;
	if ((mode(log) == FSYNC_EVERYSEC || has_unsynced_parts(log)) &&
	    ms_since_sync(log) >= SYNC_MS)
		return true;
	/* Also where nobody asks for it, a file is whole before the next one is begun. */
	return words(log)->written - log->writer.file.begin >= log->writer.segment_bytes;
}

/* For the supervisor: marks and changes of file can stall while no frame waits. */
static void show_job(struct worker_log *log, bool is_running)
{
	static uint64_t jobs;
	atomic_store_explicit(&log->writer.page->log.disk_job, is_running ? ++jobs : 0,
			      memory_order_relaxed);
}

static uint64_t unwritten_bytes(const struct worker_log *log)
{
	return committed(log) - atomic_load_explicit(&words(log)->written, memory_order_relaxed);
}

/* Returns true if the mirror lacks frames before `lsn`, so that replies wait for their write. */
static bool is_unmirrored(const struct worker_log *log, uint64_t lsn)
{
	return lsn > atomic_load_explicit(&words(log)->mirrored, memory_order_relaxed);
}

/* Returns how long the unwritten frames may still wait, in an interval that ends at `due_ns`. */
static uint64_t write_delay_ns(const struct worker_log *log, uint64_t due_ns)
{
	if (mode(log) == FSYNC_ALWAYS || unwritten_bytes(log) >= LARGE_WRITE_BYTES ||
	    is_unmirrored(log, committed(log)))
		return 0;
	uint64_t now_ns = clock_mono_ns();
	return due_ns > now_ns ? due_ns - now_ns : 0;
}

/* The fence makes the frames visible before the clock is read. So a timer that has not expired by
 * that clock wakes the writer to these frames too. */
void log_schedule_write(struct worker_log *log)
{
	atomic_thread_fence(memory_order_seq_cst);
	uint64_t due_ns = atomic_load_explicit(&log->next_write_ns, memory_order_relaxed);
	const struct itimerspec delay = { .it_value.tv_nsec = (long)write_delay_ns(log, due_ns) };
	if (delay.it_value.tv_nsec != 0 &&
	    (log->timer_ns == due_ns || timerfd_settime(log->write_timer, 0, &delay, NULL) == 0))
		log->timer_ns = due_ns;
	else
		doorbell_ring(&log->writer_bell);
}

/* The interval ends when the next sync is due, so that a power failure loses no more. */
static uint64_t next_write_ns(const struct worker_log *log)
{
	const uint64_t now_ns = clock_mono_ns(), sync_ns = log->synced_ns + SYNC_MS * 1000000ull;
	const uint64_t due_ns = now_ns + WRITE_INTERVAL_NS;
	return sync_ns > now_ns && sync_ns < due_ns ? sync_ns : due_ns;
}

/* No frame is written while this thread syncs, so a long sync fills the buffer and stops the shard.
 * The disk therefore gets each full MiB at once. Errors are left for the sync to report. */
static void start_writeback(const struct worker_log *log)
{
	static uint64_t started;
	const struct wal_file *file = &log->writer.file;
	const uint64_t end =
		(words(log)->written - file->begin) / WRITEBACK_BYTES * WRITEBACK_BYTES;
	if (mode(log) == FSYNC_EVERYSEC && file->fd >= 0 && end != started && end > 0)
		(void)sync_file_range(file->fd, 0, (off_t)end, SYNC_FILE_RANGE_WRITE);
	started = end;
}

/* False: the disk refuses, or a file is missing. */
static bool work(struct worker_log *log)
{
	/* Taken before the write, so that the sync covers all that preceded the request. */
	bool must_sync = atomic_exchange_explicit(&log->must_sync, false, memory_order_acquire);
	if (unwritten_bytes(log) != 0)
		atomic_store(&log->next_write_ns, next_write_ns(log));
	bool is_short = unwritten_bytes(log) <= FILL_WRITE_MAX;
	log->writer.fill_bytes = mode(log) == FSYNC_ALWAYS && is_short ? FILL_BYTES : 0;
	if (wal_write_committed(&log->writer) != 0)
		return false;
	if (!wants_sync(log, must_sync)) {
		start_writeback(log);
		return true;
	}
	if (wal_sync(&log->writer) != 0)
		return false;
	log->synced_ns = clock_mono_ns();
	if (!log->writer.is_full)
		atomic_store_explicit(&log->leaves_file, false, memory_order_release);
	return true;
}

static bool has_orders(const struct worker_log *log)
{
	bool is_full = log->writer.is_full;
	if (leaves_file(log) && (!is_full || log->writer.spare.fd >= 0))
		return true;
	return atomic_load_explicit(&log->next_fd, memory_order_relaxed) >= 0 ||
	       atomic_load_explicit(&log->must_sync, memory_order_relaxed) ||
	       order(log) == WRITER_ENDS;
}

/* How long there is nothing to do if the main thread says nothing; -1: for ever. */
static int idle_ms(const struct worker_log *log)
{
	if (order(log) == WRITER_WAITS)
		return -1;
	if (unwritten_bytes(log) != 0)
		return (int)((write_delay_ns(log, log->next_write_ns) + 999999) / 1000000);
	if ((!is_all_synced(log) && mode(log) == FSYNC_EVERYSEC) || has_unsynced_parts(log)) {
		uint64_t ms = ms_since_sync(log);
		return ms < SYNC_MS ? (int)(SYNC_MS - ms) : 0;
	}
	/* The main thread finds out how far it is final after this one has synced it. */
	uint64_t synced = atomic_load_explicit(&words(log)->synced, memory_order_relaxed);
	return is_all_synced(log) && synced != log->writer.marked ? SYNC_MS : -1;
}

static void wait_for_bell(const struct worker_log *log, int ms)
{
	struct pollfd fds[] = { { .fd = log->writer_bell.fd, .events = POLLIN },
				{ .fd = log->write_timer, .events = POLLIN } };
	(void)poll(fds, 2, ms);
	for (unsigned i = 0; i < 2; i++) {
		if (fds[i].revents != 0)
			doorbell_clear(fds[i].fd); /* a timerfd is read like an eventfd */
	}
}

static void mark(struct worker_log *log)
{
	show_job(log, true);
	(void)wal_mark(&log->writer,
		       atomic_load_explicit(&words(log)->stable, memory_order_acquire));
	show_job(log, false);
}

/* Nothing is to be done: a mark says how far the log is final, once that has not changed for a
 * while. */
static void rest(struct worker_log *log)
{
	sleep_word_begin(&log->sleep);
	int ms = has_orders(log) ? 0 : idle_ms(log);
	if (ms != 0)
		wait_for_bell(log, ms);
	if (ms > 0 && !has_orders(log) && unwritten_bytes(log) == 0 && is_all_synced(log))
		mark(log);
	sleep_word_end(&log->sleep);
}

/* The fence: what was done is seen by the main thread, or its nap is seen here. */
static void tell_main_thread(struct worker_log *log)
{
	atomic_thread_fence(memory_order_seq_cst);
	if (atomic_load_explicit(&log->is_napping, memory_order_relaxed))
		doorbell_kick(log->worker_bell.fd);
	else
		doorbell_ring(&log->worker_bell);
}

/* Several clients shared the sync that has just ended, and their next writes will come soon. A sync
 * that began now would make them wait for two. So the next one waits half as long as this one took,
 * until the main thread has run what has come by then. */
static void await_group(struct worker_log *log, uint64_t sync_ns)
{
	uint64_t wait_ns = sync_ns / 2 < GROUP_WAIT_MAX_NS ? sync_ns / 2 : GROUP_WAIT_MAX_NS;
	struct pollfd bell = { .fd = log->writer_bell.fd, .events = POLLIN };
	atomic_store_explicit(&log->group_ends_ns, clock_mono_ns() + wait_ns, memory_order_relaxed);
	tell_main_thread(log);
	(void)ppoll(&bell, 1, &(struct timespec){ .tv_nsec = (long)wait_ns + GROUP_LATE_NS }, NULL);
	atomic_store_explicit(&log->group_ends_ns, 0, memory_order_relaxed);
	doorbell_clear(bell.fd);
}

/* Have the writes since the last call come from several clients? */
static bool has_group(struct worker_log *log)
{
	uint64_t before = log->writers_seen;
	log->writers_seen = atomic_load_explicit(&log->writers, memory_order_relaxed);
	return mode(log) == FSYNC_ALWAYS && log->writers_seen - before >= GROUP_WRITERS_MIN;
}

static void end_attempt(struct worker_log *log)
{
	atomic_store_explicit(&log->has_tried, true, memory_order_release);
	doorbell_kick(log->worker_bell.fd);
}

/* Memory may hold the only copy of acknowledged writes, so no error ends the process. */
static void reopen(struct worker_log *log)
{
	_Atomic uint32_t *error = &log->writer.page->log.error;
	int err;
	while ((err = log_reopen(log)) != 0) {
		atomic_store_explicit(error, (uint32_t)-err, memory_order_release);
		end_attempt(log);
		(void)poll(NULL, 0, OPEN_RETRY_MS);
	}
	end_attempt(log);
	while (order(log) == WRITER_OPENS)
		wait_for_bell(log, -1);
	/* The error is this start's or a predecessor's. If a write is due, its result decides. */
	bool is_write_due = committed(log) != words(log)->written || log->writer.is_spoiled;
	if (*error == EBUSY || !is_write_due)
		atomic_store_explicit(error, 0, memory_order_release);
}

struct progress {
	uint64_t written, synced_ns, file;
	uint32_t error;
};

static struct progress progress(const struct worker_log *log)
{
	return (struct progress){ words(log)->written, log->synced_ns, log->writer.file.number,
				  words(log)->error };
}

/* Returns false if no more than a short write has happened, which the main thread ignores. */
static bool concerns_main_thread(const struct worker_log *log, const struct progress *before)
{
	const struct progress now = progress(log);
	return now.synced_ns != before->synced_ns || now.file != before->file ||
	       now.error != before->error || now.written - before->written >= LARGE_WRITE_BYTES ||
	       log->writer.spare.fd < 0 ||
	       (now.written != before->written && is_unmirrored(log, now.written));
}

void *log_writer_main(void *arg)
{
	struct worker_log *log = arg;
	thread_ready();
	while (order(log) == WRITER_WAITS)
		wait_for_bell(log, -1);
	show_job(log, false);
	if (log->is_reopened)
		reopen(log);
	log->synced_ns = clock_mono_ns();
	for (;;) {
		take_next(log);
		bool is_ending = order(log) == WRITER_ENDS;
		const struct progress before = progress(log);
		uint64_t begun_ns = clock_mono_ns();
		bool is_shared = has_group(log);
		show_job(log, true);
		bool is_done = work(log);
		show_job(log, false);
		atomic_store_explicit(&log->wants_next, log->writer.spare.fd < 0,
				      memory_order_release);
		if (is_done && is_shared)
			await_group(log, clock_mono_ns() - begun_ns);
		else if (!is_done || concerns_main_thread(log, &before))
			tell_main_thread(log);
		if (is_done && is_ending && is_all_synced(log))
			break;
		if (!is_done)
			wait_for_bell(log, RETRY_MS);
		else
			rest(log);
	}
	mark(log);
	atomic_store_explicit(&log->has_ended, true, memory_order_release);
	return NULL;
}
