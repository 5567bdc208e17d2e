/* The dataset comes from the log's files, and from a checkpoint if there is one.
 *
 * A worker that crashed alone has lost nothing but its arena: what it had committed is in the files
 * or in the log buffer, whose rest is written first.
 *
 * When the node starts, the files are all there is. Their ends may differ from shard to shard, so
 * it is first decided together what is kept (log/cut.h); then each shard applies its frames, and
 * begins a new file. When all have what they keep on the disk, they run what they owe
 * (log/escrow.h). Nobody serves before that is there, too: from then on it is final.
 *
 * Whatever ends the process on the way, the next one does all of it again, with the same result. A
 * frame whose application ends two of them is not tried a third time: the shard is held.
 */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <string.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/log/recovery.h"
#include "bulkhead/store/tx.h"
#include "memory/memory.h"
#include "wal/log-local.h"
#include "wal/wal.h"

enum {
	WAIT_NS = 1000000,
	BEAT_FRAMES = 1024,
	SAY_EVERY_MS = 5000,
	FATAL_DEATHS_MAX = 2,
	REOPEN_MS = 2000, /* that a warm start waits for the disk */
	SETTLE_MS = 300,  /* that a recovery waits for the other shards' disks */
	POLL_MS = 100,
};

static struct log_words *words(const struct worker_log *log)
{
	return &log->w->page->log;
}

/* A worker of an earlier supervisor may still write the log's end, or the escrow's agent. */
void log_lock(struct worker *w)
{
	const struct checkpoint_words *c = &w->page->checkpoint;

	if (!w->log)
		return;
	/* A start that will empty the arena checks the directory first. */
	bool keeps_data = w->go.mode == START_WARM && c->reload_wanted == c->reloaded;
	int fd = keeps_data ? log_ask_for_lock(w->log, LOG_LOCK, NULL) : -ENOENT;

	if (fd >= 0)
		w->log->writer.dir_fd = fd;
	else if (keeps_data)
		(void)log_open_directory(w->log); /* the writer tries again before it writes */
	else
		log_need_directory(w->log);
}

/* ---- applying ---- */

struct load {
	struct worker_log *log;
	uint64_t begin, end; /* what there is to load */
	uint64_t frames, begun_ms;
	const char *why; /* a frame was refused */
};

void log_show_progress(struct worker_log *log, const char *what, uint64_t done, uint64_t all)
{
	struct worker *w = log->w;
	fence_ring(w, log_settle(log));
	uint64_t now = clock_mono_ms(), thousandths = all > 0 ? done * 1000 / all : 1000;
	w->hooks.read_control_while_loading(w);
	crashpage_set_progress(w->crash, (uint32_t)thousandths);
	if (log->said_ms == 0)
		log->said_ms = now;
	if (now - log->said_ms < SAY_EVERY_MS)
		return;
	log->said_ms = now;
	log_info("loading the %s: %" PRIu64 ".%" PRIu64 " %%", what, thousandths / 10,
		 thousandths % 10);
}

/* Did something that was applied end the predecessor? */
static void count_death(struct log_words *l)
{
	if (l->applying == 0)
		return;
	l->deaths = l->applying == l->deadly ? l->deaths + 1 : 1;
	l->deadly = l->applying;
	l->applying = 0;
}

bool log_try_apply(struct worker_log *log, uint64_t place)
{
	struct log_words *l = words(log);
	l->applying = place + 1;
	return l->applying != l->deadly || l->deaths < FATAL_DEATHS_MAX;
}

void log_begin_apply(struct worker_log *log, uint64_t place)
{
	struct log_words *l = words(log);
	log_end_apply(log);
	compressor_follow_load(log->w);
	budget_check_load(log->w);
	if (log_try_apply(log, place))
		return;
	l->applying = l->deadly = 0; /* whoever has it started again may try again */
	bool is_frame = place >> 63 == 0;
	log_refuse_files(log, 0, "replay failed at %s %" PRIu64 ": the worker died %d times",
			 is_frame ? "WAL LSN" : "checkpoint offset", place << 1 >> 1,
			 FATAL_DEATHS_MAX);
}

void log_end_apply(struct worker_log *log)
{
	words(log)->applying = 0;
}

static bool apply(void *arg, const struct wal_view *frame)
{
	struct load *ld = arg;
	log_begin_apply(ld->log, frame->lsn);
	ld->why = wal_apply(&ld->log->w->shard, frame, 0, BH_PARTITIONS - 1);
	if (++ld->frames % BEAT_FRAMES == 0)
		log_show_progress(ld->log, "WAL", frame->lsn - ld->begin, ld->end - ld->begin);
	return !ld->why;
}

/* What is wrong with the log, if anything is, ends the start, or only the log. */
static void judge_end(const struct load *ld, const struct wal_end *end)
{
	struct worker *w = ld->log->w;
	const char *dir = "wal/shard-";
	switch (end->verdict) {
	case WAL_WHOLE:
		return;
	case WAL_TORN:
		log_warn("%s%u/%012" PRIu64 ".log ends with an incomplete write at offset "
			 "%" PRIu64 ": discarding it; no durable write is lost",
			 dir, w->index, end->number, end->offset);
		return;
	case WAL_NO_DISK:
		log_refuse_files(ld->log, end->error,
				 "%s%u/%012" PRIu64 ".log cannot be read: %s%s", dir, w->index,
				 end->number, strerror(end->error),
				 end->error == ENOENT ? IF_GONE : "");
	case WAL_DAMAGED:
	case WAL_REFUSED:
		break;
	}
	const char *why = ld->why ? ld->why : "checksum mismatch or missing data";
	if (w->settings.recover != RECOVERY_TRUNCATE)
		log_refuse_files(
			ld->log, 0,
			"%s%u/%012" PRIu64 ".log is corrupt at offset %" PRIu64 ": %s; "
			"restore a backup (see RECOVERY.md), or discard the WAL from there on with "
			"--recover=truncate",
			dir, w->index, end->number, end->offset, why);
	w->page->has_lost_writes = true;
	log_error("%s%u/%012" PRIu64 ".log is corrupt at offset %" PRIu64 ": %s; later writes "
		  "are LOST, as recover = truncate allows",
		  dir, w->index, end->number, end->offset, why);
}

static struct wal_end load_files(struct worker_log *log, const struct wal_files *files,
				 const struct wal_index *index, uint64_t limit,
				 uint64_t expected_end)
{
	struct load ld = {
		.log = log, .begin = files->base, .end = expected_end, .begun_ms = clock_mono_ms()
	};
	struct wal_end end;
	crashpage_set_phase(log->w->crash, CRASH_PHASE_LOADING);
	wal_read_segments(files, index, 0, limit, apply, &ld, &end);
	log_end_apply(log);
	judge_end(&ld, &end);
	uint64_t ms = clock_mono_ms() - ld.begun_ms;
	log_info("replayed the WAL: %" PRIu64 " frames, %" PRIu64 " bytes in %" PRIu64 " ms",
		 ld.frames, end.lsn - files->base, ms);
	return end;
}

/* The log goes on in a new file, which begins with what may not be on the disk. */
static void go_on_behind(struct worker_log *log, const struct wal_index *index,
			 const struct wal_end *end)
{
	struct wal_file last = { .fd = -1 };
	for (size_t i = 0; i < index->count; i++) {
		if (index->segment[i].number != end->number)
			continue;
		last.number = end->number;
		last.begin = index->segment[i].begin;
		last.fd = log_ask(log, LOG_GO_ON, end->number, NULL);
		if (last.fd < 0)
			fatal(EX_CONFIG, "cannot append to the WAL: %s", strerror(-last.fd));
	}
	wal_begin(&log->writer, &last, end);
	tx_check_reset(&log->w->shard);
}

static void pause_for_others(struct worker_log *log)
{
	log->w->hooks.read_control(log->w);
	if (log->w->is_stopping) {
		crashpage_set_phase(log->w->crash, CRASH_PHASE_DONE);
		_exit(EX_OK);
	}
	crashpage_beat(log->w->crash);
	nanosleep(&(struct timespec){ .tv_nsec = WAIT_NS }, NULL);
}

/* ---- this worker alone ---- */

/* A new log, behind the position where an older one may have ended. What the shard has done before
 * comes into the files with the first checkpoint, so for the other shards all operations so far
 * are on this one's disk (ADR 26). A position of 0 would say that there is no checkpoint. */
static void begin_log(struct worker_log *log)
{
	struct worker *w = log->w;
	struct log_words *l = words(log);
	struct checkpoint_words *c = &w->page->checkpoint;
	uint64_t at = l->end != 0 ? l->end : WAL_FIRST_POSITION;
	l->begun_key = atomic_load_explicit(&w->page->done, memory_order_relaxed);
	atomic_store_explicit(&l->base, LOG_BASE_NONE, memory_order_relaxed);
	atomic_store_explicit(&l->error, 0, memory_order_relaxed);
	atomic_store_explicit(&l->is_doubtful, 0, memory_order_relaxed);
	wal_begin(&log->writer, &(struct wal_file){ .fd = -1 },
		  &(struct wal_end){ .lsn = at, .stable = at, .key = l->key_base + l->begun_key });
	l->applying = l->deadly = l->deaths = 0;
	l->is_complete = 1;
	atomic_store_explicit(&l->stage, WAL_STAGE_REDONE, memory_order_relaxed);
	c->cut = at;
	c->bytes = c->first_file = c->deaths = 0;
	c->changes = l->changes;
	c->dirty = l->dirty;
	atomic_store_explicit(&c->error, 0, memory_order_relaxed);
	atomic_store_explicit(&l->number, w->go.log, memory_order_release);
	tx_check_reset(&w->shard);
	log_info("shard %u: starting a new WAL", w->index);
}

/* Returns false if the disk has not answered in time. Time is counted in short waits, so that a
 * process that was frozen does not blame the disk. */
static bool await_files(struct worker_log *log)
{
	struct worker *w = log->w;
	struct pollfd news[] = { { .fd = PROCFD_CONTROL, .events = POLLIN },
				 { .fd = w->own_bell, .events = POLLIN } };

	for (uint64_t waited_ms = 0; !log->has_tried && waited_ms < REOPEN_MS;) {
		uint64_t begun_ms = clock_mono_ms();

		(void)poll(news, 2, POLL_MS);
		uint64_t ms = clock_mono_ms() - begun_ms;

		waited_ms += ms < POLL_MS ? ms : POLL_MS;
		doorbell_clear(w->own_bell);
		crashpage_beat(w->crash);
		w->hooks.read_control(w);
		if (w->is_orphan)
			_exit(EX_OK);
	}
	return log->has_tried;
}

/* The data is in memory, so reads need no files. Until the writer has them, the WAL counts as
 * failing, and nothing waits for it. */
static void resume_files(struct worker_log *log)
{
	struct log_words *l = words(log);

	log->is_reopened = true;
	atomic_store_explicit(&log->order, WRITER_OPENS, memory_order_release);
	doorbell_kick(log->writer_bell.fd);
	if (!await_files(log))
		atomic_store_explicit(&l->error, EBUSY, memory_order_release);
	wal_hand_over(l, l->end, l->last_key);
	atomic_store_explicit(&log->order, WRITER_RUNS, memory_order_release);
	doorbell_kick(log->writer_bell.fd);
}

void log_resume(struct worker *w)
{
	if (!w->log)
		return;
	if (words(w->log)->number != w->go.log) {
		log_need_directory(w->log);
		begin_log(w->log);
		(void)log_fetch_spare(w->log);
		log_begin_files(w->log);
		(void)log_settle(w->log);
		fence_ring(w, UINT64_MAX); /* they wait until all have begun */
		return;
	}
	resume_files(w->log);
}

/* Publishes why recovery cannot go on, and waits before the next attempt. */
static void pause_for_disk(struct worker_log *log, int err)
{
	const uint64_t begun_ms = clock_mono_ms();
	atomic_store_explicit(&words(log)->error, (uint32_t)-err, memory_order_release);
	log_report(log);
	while (clock_mono_ms() - begun_ms < OPEN_RETRY_MS)
		pause_for_others(log);
}

/* A failing disk is waited for. Other errors, such as wrong permissions, need an operator. */
static bool must_append_again(struct worker_log *log, int err)
{
	if (err == 0)
		return false;
	if (err != -EROFS && err != -EIO && err != -ENOSPC && err != -EDQUOT)
		log_refuse_files(log, -err, "cannot append to the WAL: %s", strerror(-err));
	pause_for_disk(log, err);
	return true;
}

static bool try_write_rest(struct worker_log *log)
{
	wal_hand_over(words(log), words(log)->end, words(log)->last_key);
	return wal_write_committed(&log->writer) == 0 && wal_sync(&log->writer) == 0;
}

/* Errors are left to log_load() or log_resume(), which meet them again. */
void log_finish_predecessor(struct worker *w)
{
	struct worker_log *log = w->log;
	const struct log_words *l = &w->page->log;
	if (!log || log->fsync != FSYNC_ALWAYS || !log->files.open || !log_has_data(w) ||
	    !l->is_complete || clockpage_is_repairing(w->clock, w->index))
		return;
	if (l->synced != l->end) {
		spill_file_await(w);
		if (log_open_last(log) != 0 || log->writer.file.fd < 0)
			return;
		if (!try_write_rest(log) && (log_fetch_spare(log) != 0 || !try_write_rest(log)))
			return;
	}
	for (const uint64_t begun_ms = clock_mono_ms();; pause_for_others(log)) {
		fence_ring(w, log_settle(log));
		if (l->stable == l->end || clock_mono_ms() - begun_ms >= SETTLE_MS)
			return;
	}
}

/* What the predecessor had not written. The thread has nothing to do yet. */
static void write_rest(struct worker_log *log)
{
	while (!try_write_rest(log)) {
		int err = log_fetch_spare(log);
		if (err != 0)
			pause_for_disk(log, err);
		log_report(log);
		spill_file_retry(log->w);
		pause_for_others(log);
	}
	atomic_store_explicit(&words(log)->error, 0, memory_order_release);
}

static void load_shard(struct worker_log *log)
{
	struct wal_files files = log->files;
	struct wal_index index;
	while (must_append_again(log, log_open_last(log)))
		;
	write_rest(log);
	files.last = log->writer.file.number;
	log_load_checkpoint(log, &files);
	wal_find_segments(&files, &index);
	log_check_reach(log, &files, &index);
	struct wal_end end = load_files(log, &files, &index, UINT64_MAX, words(log)->end);
	if (end.lsn != words(log)->end) {
		log_error("the crash corrupted the end of the WAL: it ends at LSN %" PRIu64 " "
			  "instead of %" PRIu64,
			  end.lsn, (uint64_t)words(log)->end);
		log->w->page->has_lost_writes = true;
		go_on_behind(log, &index, &end);
	}
	wal_index_fini(&index);
	(void)log_fetch_spare(log);
	log_begin_files(log);
}

/* ---- the node ---- */

/* Before the others hear how little could be read, and cut theirs. */
static void refuse_unusable(struct worker_log *log, const struct wal_end *end)
{
	bool is_strict = log->w->settings.recover != RECOVERY_TRUNCATE;
	if (end->verdict == WAL_NO_DISK || (end->verdict == WAL_DAMAGED && is_strict))
		judge_end(&(struct load){ .log = log }, end);
}

static void refuse_emptied(const struct worker_log *log, const struct wal_index *index)
{
	if (index->emptied == 0)
		return;
	if (log->w->settings.recover != RECOVERY_TRUNCATE)
		log_refuse_files(log, 0,
				 "wal/shard-%u/%012" PRIu64 ".log has been emptied: restore it, or "
				 "start without its writes with --recover=truncate",
				 log->w->index, index->emptied);
	log_error("wal/shard-%u/%012" PRIu64 ".log has been emptied: its writes are LOST, as "
		  "recover = truncate allows",
		  log->w->index, index->emptied);
}

static void refuse_lost(struct worker_log *log, const struct wal_index *index,
			const struct wal_end *end)
{
	unsigned shard = log->w->index;
	bool others_have_frames;
	wal_tell_end(words(log), end->lsn);
	if (index->count > 0 || index->end.verdict == WAL_DAMAGED)
		return;
	while (wal_judge_others(&log->peers, &others_have_frames) == WAL_JUDGE_LATER)
		pause_for_others(log);
	if (!others_have_frames)
		return;
	if (log->w->settings.recover != RECOVERY_TRUNCATE)
		log_refuse_files(
			log, 0,
			"the files in wal/shard-%u are missing, but other shards have data; "
			"--recover=truncate starts this shard empty",
			shard);
	log_error("the files in wal/shard-%u are missing: its data is LOST, as recover = "
		  "truncate allows",
		  shard);
	wal_tell_loss(words(log));
}

/* How much of the log is kept. */
static uint64_t decide(struct worker_log *log, const struct wal_found *found)
{
	uint64_t limit;
	wal_tell_found(words(log), found);
	while (wal_judge(words(log), found, &log->peers, &limit) == WAL_JUDGE_LATER)
		pause_for_others(log);
	if (limit != UINT64_MAX)
		log_warn("WAL truncated at LSN %" PRIu64 ": the writes from there on follow "
			 "some that another shard had not synced",
			 limit);
	return limit;
}

static void reach_stage(struct worker_log *log, enum wal_stage stage)
{
	log_await(log, log_is_synced);
	while (!wal_reach_stage(words(log), stage, &log->peers))
		pause_for_others(log);
}

/* A log that gets an operation looks as if it had all before it. So what others have of those has
 * to be cut off for good first: the power may fail again. */
static void complete(struct worker_log *log, const struct escrow *escrow,
		     const struct wal_found *found)
{
	struct log_words *l = words(log);
	if (l->key_base <= escrow->head.key) /* after damage: no key is used twice */
		l->key_base = escrow->head.key + 1;
	reach_stage(log, WAL_STAGE_CUT);
	const bool has_void_needs = wal_has_void_needs(found, l->end, &log->peers);
	log_attach(log->w);
	replication_start(log->w);
	log_redo(log, escrow);
	while (has_void_needs && !log_begin_section(log->w))
		log_await(log, log_is_synced);
	log_turn(log->w);
	reach_stage(log, WAL_STAGE_REDONE);
	wal_keep(l, l->last_key);
	l->is_complete = 1;
	(void)log_settle(log);
}

static void load_node(struct worker_log *log)
{
	struct wal_found found = { 0 };
	struct escrow escrow;
	struct wal_files files = log->files;
	struct wal_index index;
	log_load_checkpoint(log, &files);
	wal_find_segments(&files, &index);
	log_check_reach(log, &files, &index);
	uint32_t shards = index.count > 0 ? index.segment[index.count - 1].shards : log->w->shards;
	if (shards != log->w->shards)
		fatal(EX_CONFIG,
		      "the WAL was written by %u shards, and wal has the directories of %u%s",
		      shards, log->w->shards,
		      shards > log->w->shards ? ": one is missing" IF_GONE : "");
	refuse_emptied(log, &index);
	while (must_append_again(log, mirror_file_recover(log, &files, &index)))
		;
	found.last_key = files.operation;
	struct wal_end last = wal_survey(&files, &index, &found);
	refuse_unusable(log, index.end.verdict != WAL_WHOLE ? &index.end : &last);
	refuse_lost(log, &index, &last);
	if (index.emptied != 0 || index.end.verdict == WAL_DAMAGED || last.verdict == WAL_DAMAGED) {
		wal_tell_loss(words(log));
		log->w->page->has_lost_writes = true;
	}
	log_read_escrow(log, &found, &escrow);
	uint64_t limit = decide(log, &found);
	struct wal_end end = load_files(log, &files, &index, limit, last.lsn);
	go_on_behind(log, &index, &end);
	(void)log_fetch_spare(log); /* the writer does not append to a recovered file */
	log_begin_files(log);
	complete(log, &escrow, &found);
	buf_free(&escrow.parts);
	wal_found_fini(&found);
	wal_index_fini(&index);
}

/* Returns the key of the last cross-shard transaction that a shard without files may have had. */
static uint64_t find_last_key(struct worker_log *log)
{
	struct log_words *l = words(log);
	struct escrow escrow;
	if (l->is_complete)
		return l->last_key;
	wal_tell_end(l, 0);
	wal_tell_loss(l);
	(void)decide(log, &(struct wal_found){ 0 });
	(void)escrow_read(log_ask(log, LOG_ESCROW, 0, NULL), false, &escrow);
	return escrow.head.key >= l->key_base ? escrow.head.key : l->key_base - 1;
}

bool log_has_data(const struct worker *w)
{
	const struct log_words *l = &w->page->log;
	return l->number == w->go.log &&
	       atomic_load_explicit(&l->base, memory_order_relaxed) != LOG_BASE_NONE;
}

bool log_load(struct worker *w)
{
	if (!w->log)
		return false;
	w->page->has_damaged_files = false;
	count_death(words(w->log));
	if (w->go.log_is_new && !log_has_data(w)) {
		log_resume(w);
		return false;
	}
	log_need_directory(w->log);
	if (words(w->log)->number != w->go.log) {
		atomic_store_explicit(&words(w->log)->base, LOG_BASE_COUNTS, memory_order_release);
		words(w->log)->number = w->go.log;
	}
	if (log_is_replaced(w->log))
		log_begin_empty(w->log, find_last_key(w->log));
	spill_file_await(w);
	(void)spill_set_automatic(true); /* a block or frame is read whole */
	if (words(w->log)->is_complete)
		load_shard(w->log);
	else
		load_node(w->log);
	(void)spill_set_automatic(false);
	words(w->log)->deadly = 0;
	return true;
}
