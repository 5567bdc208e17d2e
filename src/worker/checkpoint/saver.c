/* Checkpoints of the shard while it is served (log/checkpoint.h, ADR 19).
 *
 *   RESTS → ASKS a file → COPIES the data in steps → WRITES the rest, synced
 *         → WAITS until the log is final up to the cut → NAMES the file → SYNCS the directory
 *         → REMOVES what it covers → RESTS
 *
 * The first one of a new log, which is made at once, counts only together with those of all other
 * shards (ADR 26): between SYNCS and REMOVES it is in JOINS, until the supervisor has given all of
 * them their final name, and once more in SYNCS, for that. If it fails, the supervisor hears that
 * there will be no log.
 *
 * A file without its name is nothing: whatever ends the worker before, its successor has it dropped
 * and begins again, and recovery does not see it. With its name the checkpoint counts, so it gets
 * that only when the log is final up to the cut: before, recovery might have to cut away something
 * that is in it. The number in the name is that of the log's file that is written at the cut. This
 * one begins before the cut, so all earlier ones are covered; they are removed once the name is on
 * the disk.
 *
 * Who asks for a checkpoint while one is under way gets that one: what it holds is the shard at its
 * end.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/atomic.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "checkpoint/checkpoint.h"
#include "wal/log-local.h"
#include "wal/wal.h"

enum {
	AGAIN_MS = 60000, /* after a failure, where nobody asks */
	KEPT_MS = 2000,   /* between questions whether the archive has a file */
	DEATHS_MAX = 3,   /* of workers that were at one checkpoint */
};

enum saver_state {
	SAVER_RESTS,
	SAVER_ASKS,
	SAVER_COPIES,
	SAVER_WRITES,
	SAVER_WAITS,
	SAVER_NAMES,
	SAVER_SYNCS,
	SAVER_JOINS,
	SAVER_REMOVES,
	SAVER_GIVES_UP,
	SAVER_DROPS,
};

struct saver {
	struct worker *w;
	struct copier copier;
	enum saver_state state;
	uint64_t begun_ns;
	uint64_t cut, file; /* of the log */
	uint64_t changes;   /* of the log at the cut */
	uint64_t dirty;     /* likewise */
	uint64_t covers;    /* page.checkpoint.wanted at the cut */
	uint64_t files;     /* likewise files_wanted */
	uint64_t call;      /* the last one before its begin */
	uint64_t again_ms;  /* not before this time, unless somebody asks */
	bool is_due;        /* by itself */
	bool has_joined;    /* the directory that is synced is that of all shards */
	bool has_given_up;  /* the new log */
	bool has_covered;   /* there are files that could not be removed yet */
	uint64_t kept_ms; /* there are some that the archive needs: when that was found; 0: none */
	bool is_waiting_for_disk;
	/* What the supervisor was asked for has come: a descriptor or a negative errno. */
	bool is_answered;
	int answer;
};

static struct checkpoint_words *words(const struct saver *s)
{
	return &s->w->page->checkpoint;
}

/* ---- start ---- */

void saver_prepare(struct worker *w)
{
	static struct saver the_saver;
	struct saver *s = &the_saver;
	struct checkpoint_words *c = &w->page->checkpoint;
	snapshot_prepare(w);
	saver_follow_flushes(w);
	if (!w->log)
		return;
	s->w = w;
	s->state = SAVER_GIVES_UP; /* what a predecessor may have begun */
	/* If it was the checkpoint that ended the predecessor, another one would do so again. */
	bool is_same_log = w->page->log.number == w->go.log;
	if (is_same_log && load_acquire(&c->begun_ms) != 0 &&
	    (++c->deaths == DEATHS_MAX || w->go.mode == START_COLD || w->go.mode == START_VERIFY)) {
		log_error("shard %u: checkpoint abandoned because %s while writing it", w->index,
			  c->deaths > 1 ? "workers died repeatedly" : "the worker crashed");
		s->again_ms = clock_mono_ms() + AGAIN_MS;
		atomic_store_explicit(&c->error, ECANCELED, memory_order_relaxed);
		store_release(&c->files_answered, c->files_wanted);
		store_release(&c->answered, c->wanted);
		c->deaths = 0;
	}
	store_release(&c->begun_ms, 0);
	store_release(&c->waits_for, 0);
	w->saver = s;
	copier_init(&s->copier, w, COPIER_OF_CHECKPOINTS);
}

/* The successor begins again with what this one was at. */
void saver_stop(struct worker *w)
{
	if (w->saver)
		store_release(&words(w->saver)->begun_ms, 0);
}

static enum log_base base(const struct saver *s)
{
	return atomic_load_explicit(&s->w->page->log.base, memory_order_relaxed);
}

static void set_base(struct saver *s, enum log_base base)
{
	atomic_store_explicit(&s->w->page->log.base, base, memory_order_release);
}

static void ask(struct saver *s, enum log_request request, uint64_t number)
{
	s->is_answered = false;
	log_send(s->w->log, request, number);
}

void saver_told(struct worker *w, struct control_message *msg)
{
	const struct control_log *answer = control_payload(msg, sizeof(*answer));
	if (!w->saver || !answer)
		panic("an answer about a checkpoint that nobody asked for");
	w->saver->answer = answer->error != 0 ? -answer->error : msg->fd;
	w->saver->is_answered = true;
	msg->fd = -1; /* kept */
}

static void begin(struct saver *s)
{
	s->begun_ns = clock_mono_ns();
	s->is_due = s->has_joined = false;
	s->call = saver_last_call(s->w);
	words(s)->progress = 0;
	store_release(&words(s)->begun_ms, clock_real_ms());
	s->state = SAVER_ASKS;
	log_leave_file(s->w);
	ask(s, LOG_CHECKPOINT_NEW, 0);
}

/* ---- end ---- */

static void end(struct saver *s, int error)
{
	struct checkpoint_words *c = words(s);
	c->took_ms = (clock_mono_ns() - s->begun_ns) / 1000000;
	atomic_store_explicit(&c->error, (uint32_t)error, memory_order_relaxed);
	c->deaths = 0;
	store_release(&c->heard, s->call);
	store_release(&c->files_answered, s->files);
	store_release(&c->waits_for, 0);
	store_release(&c->begun_ms, 0);
	store_release(&c->answered,
		      s->covers); /* last: for who is answered now, nothing is under way */
}

/* Everybody who has asked so far is told. */
static void fail(struct saver *s, int err, const char *what)
{
	log_error("the checkpoint of shard %u has failed: %s: %s; the WAL is kept", s->w->index,
		  what, strerror(-err));
	copier_stop(&s->copier);
	s->covers = load_acquire(&words(s)->wanted);
	s->files = load_acquire(&words(s)->files_wanted);
	s->again_ms = clock_mono_ms() + AGAIN_MS;
	s->state = SAVER_GIVES_UP;
	end(s, -err);
}

static void close_file(struct saver *s)
{
	int fd = copier_release(&s->copier);
	if (fd >= 0)
		close(fd);
}

static void succeed(struct saver *s)
{
	struct checkpoint_words *c = words(s);
	c->cut = s->cut;
	c->first_file = s->file;
	c->changes = s->changes;
	c->dirty = s->dirty;
	c->bytes = s->copier.bytes;
	c->saved_ms = clock_real_ms();
	c->saves++;
	end(s, 0);
	log_info("checkpoint complete: %" PRIu64 " bytes in %" PRIu64 " ms", s->copier.bytes,
		 c->took_ms);
}

/* ---- writing ---- */

static void begin_copy(struct saver *s)
{
	copier_begin(&s->copier, s->answer, COPIER_DURABLE);
	s->state = SAVER_COPIES;
}

/* The log's file was begun before its end, which is the cut. */
static void note_cut(struct saver *s)
{
	struct log_words *log = &s->w->page->log;
	s->cut = load_acquire(&log->end);
	s->file = load_acquire(&log->file);
	s->changes = log->changes;
	s->dirty = log->dirty;
	s->covers = load_acquire(&words(s)->wanted);
	s->files = load_acquire(&words(s)->files_wanted);
	s->state = SAVER_WRITES;
}

static bool copy(struct saver *s)
{
	enum copier_result result = copier_step(&s->copier);
	if (result == COPIER_FAILED)
		fail(s, s->copier.error, s->copier.why);
	else if (result == COPIER_DONE)
		note_cut(s);
	return result != COPIER_WAITS;
}

/* ---- one turn ---- */

static bool finish_writing(struct saver *s)
{
	enum copier_result result = copier_flush(&s->copier);
	if (result == COPIER_FAILED) {
		fail(s, s->copier.error, s->copier.why);
	} else if (result != COPIER_DONE) {
		return result == COPIER_WORKED;
	} else if (s->file == 0) {
		fail(s, -EAGAIN, "no WAL file is open");
	} else if (!log_begin_section(s->w) && log_words_refusal(&s->w->page->log) == 0) {
		return false; /* recovery learns the checkpoint's point from that section */
	} else {
		close_file(s);
		store_release(&words(s)->waits_for, load_acquire(&s->w->page->log.end));
		log_hurry(s->w);
		s->state = SAVER_WAITS;
	}
	return true;
}

/* Where the log cannot be written, it may be the checkpoint that takes its room. */
static bool wait_for_log(struct saver *s)
{
	uint32_t error = log_words_refusal(&s->w->page->log);
	if (error != 0) {
		fail(s, -(int)error, "the WAL cannot be written");
		return true;
	}
	if (!wal_is_final(&s->w->page->log, load_acquire(&words(s)->waits_for)))
		return false;
	ask(s, LOG_CHECKPOINT_KEEP, s->file);
	s->state = SAVER_NAMES;
	return true;
}

/* `done` is called with what the supervisor has given, or an errno says why there is nothing. */
static bool take_answer(struct saver *s, void (*done)(struct saver *s), const char *failure)
{
	if (!s->is_answered)
		return false;
	s->is_answered = false;
	if (s->answer >= 0)
		done(s);
	else
		fail(s, s->answer, failure);
	return true;
}

static void sync_directory(struct saver *s)
{
	disk_thread_give(&s->copier.disk,
			 (struct disk_job){ .call = DISK_SYNC_DIRECTORY, .fd = s->answer });
	s->state = SAVER_SYNCS;
}

static bool count_it(struct saver *s)
{
	if (s->copier.disk.error != 0) {
		fail(s, s->copier.disk.error, "its directory cannot be written");
		return true;
	}
	if (base(s) == LOG_BASE_NONE)
		set_base(s, LOG_BASE_SAVED);
	if (base(s) == LOG_BASE_SAVED && !s->has_joined) {
		ask(s, LOG_BASE, s->file);
		s->state = SAVER_JOINS;
		return true;
	}
	set_base(s, LOG_BASE_COUNTS);
	succeed(s);
	ask(s, LOG_REMOVE, s->file);
	s->state = SAVER_REMOVES;
	return true;
}

static void join(struct saver *s)
{
	s->has_joined = true;
	sync_directory(s);
}

/* One file after the other. */
static bool remove_covered(struct saver *s)
{
	if (!s->is_answered)
		return false;
	if (s->answer >= 0) {
		disk_thread_give(&s->copier.disk,
				 (struct disk_job){ .call = DISK_CLOSE, .fd = s->answer });
		ask(s, LOG_REMOVE, s->file);
	} else {
		s->has_covered = s->answer == -EAGAIN;
		s->kept_ms = s->answer == -EBUSY ? clock_mono_ms() : 0;
		s->state = SAVER_RESTS;
	}
	return true;
}

/* What was written of a checkpoint that came to nothing must not fill the disk. It is asked for
 * until there is none, and so no job is left behind either. */
static bool drop(struct saver *s)
{
	if (!s->is_answered)
		return false;
	s->state = s->answer >= 0 ? SAVER_GIVES_UP : SAVER_RESTS;
	if (s->answer >= 0)
		disk_thread_give(&s->copier.disk,
				 (struct disk_job){ .call = DISK_CLOSE, .fd = s->answer });
	return true;
}

static bool rest(struct saver *s)
{
	const struct checkpoint_words *c = words(s);
	if (s->has_covered)
		return false; /* these first */
	if (load_acquire(&c->wanted) != load_acquire(&c->answered) || s->is_due ||
	    (base(s) != LOG_BASE_COUNTS && words(s)->error == 0)) {
		if (base(s) == LOG_BASE_NONE && !saver_may_begin_log(s->w))
			return false;
		begin(s);
		return true;
	}
	/* The successor sees to that, which needs the end of the log on the disk. */
	if (load_acquire(&c->reload_wanted) != load_acquire(&c->reloaded) &&
	    s->w->page->log.error == 0 && base(s) == LOG_BASE_COUNTS)
		s->w->is_stopping = true;
	return false;
}

/* True: something was done. */
static bool go_on(struct saver *s)
{
	if (s->state > SAVER_COPIES && disk_thread_is_busy(&s->copier.disk))
		return false;
	switch (s->state) {
	case SAVER_RESTS:
		return rest(s);
	case SAVER_ASKS:
		return !log_leaves_file(s->w) && !snapshot_needs_shard() &&
		       take_answer(s, begin_copy, "cannot create its file");
	case SAVER_COPIES:
		return copy(s);
	case SAVER_WRITES:
		return finish_writing(s);
	case SAVER_WAITS:
		return wait_for_log(s);
	case SAVER_NAMES:
		return take_answer(s, sync_directory, "cannot rename its file");
	case SAVER_SYNCS:
		return count_it(s);
	case SAVER_JOINS:
		return take_answer(s, join, "cannot rename the WAL file");
	case SAVER_REMOVES:
		return remove_covered(s);
	case SAVER_GIVES_UP:
		close_file(s);
		ask(s, LOG_CHECKPOINT_DROP, 0);
		s->state = SAVER_DROPS;
		return true;
	case SAVER_DROPS:
		return drop(s);
	}
	BH_NEVER("all states are above");
}

/* An export goes first. The checkpoint is still due, and begins again afterwards. */
static void postpone(struct saver *s)
{
	log_info("the checkpoint of shard %u is postponed for an export", s->w->index);
	copier_stop(&s->copier);
	store_release(&words(s)->begun_ms, 0);
	s->state = SAVER_GIVES_UP;
}

bool saver_turn(struct worker *w)
{
	struct saver *s = w->saver;
	if (!s)
		return snapshot_turn(w);
	if (s->state == SAVER_COPIES && snapshot_needs_shard())
		postpone(s);
	bool has_copied = snapshot_turn(w);
	bool was_busy = disk_thread_is_busy(&s->copier.disk);
	bool has_done = go_on(s);
	s->is_waiting_for_disk = was_busy;
	return has_done || has_copied;
}

/* The thread rings only if the worker sleeps already. */
bool saver_has_news(const struct worker *w)
{
	const struct saver *s = w->saver;
	return snapshot_has_news() ||
	       (s && s->is_waiting_for_disk && !disk_thread_is_busy(&s->copier.disk));
}

/* Whatever keeps it from its first checkpoint. */
static void watch_beginning(struct saver *s)
{
	uint32_t error = atomic_load_explicit(&words(s)->error, memory_order_relaxed);
	if (error == 0)
		error = log_words_refusal(&s->w->page->log);
	if (error == 0 || s->has_given_up)
		return;
	s->has_given_up = true;
	log_send(s->w->log, LOG_GIVE_UP, error);
}

void saver_tick(struct worker *w)
{
	struct saver *s = w->saver;
	if (!s)
		return;
	if (base(s) != LOG_BASE_COUNTS)
		watch_beginning(s);
	if (s->state != SAVER_RESTS)
		return;
	bool may_be_copied = s->kept_ms != 0 && clock_mono_ms() - s->kept_ms >= KEPT_MS;
	if (s->has_covered || may_be_copied) {
		ask(s, LOG_REMOVE, s->file);
		s->state = SAVER_REMOVES;
		return;
	}
	if (clock_mono_ms() < s->again_ms)
		return;
	saver_call(w);
	s->is_due = saver_last_call(w) != load_acquire(&words(s)->heard) || saver_log_is_long(w);
}

bool saver_needs_tick(const struct worker *w)
{
	const struct saver *s = w->saver;
	return s && (s->state != SAVER_RESTS || s->has_covered || base(s) != LOG_BASE_COUNTS);
}
