#include "checkpoint/checkpoint.h"

#include <errno.h>
#include <string.h>
#include <sysexits.h>
#include <time.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/base/thread.h"

enum {
	STEP_BYTES = 8 << 10,    /* about 60 µs */
	SHARE = 4,               /* it ends at the latest after writing the data this many times */
	WRITE_BYTES = 256 << 10, /* per write */
	UNWRITTEN_MAX = 4 << 20, /* then steps wait for the disk */
	UNWRITTEN_SHARE = 256,   /* or at this fraction of the shard's part in node-memory */
	SYNC_BYTES = 16 << 20,   /* keeps the last sync short, and those of the WAL */
	BURST_NS = 2000000,      /* that a late step may catch up */
	BACKLOG_PER_MS = 1 << 20,
};
#define PACE_S 0.001

void copier_init(struct copier *c, struct worker *w, enum copier_kind kind)
{
	int bell = doorbell_create();
	if (bell < 0)
		fatal(EX_OSERR, "cannot create an eventfd for checkpoints: %s", strerror(-bell));
	c->w = w;
	c->fd = -1;
	c->disk.bell = bell;
	c->disk.shown_job = &w->page->checkpoint.disk_job[kind];
	c->disk.worker_bell = (struct doorbell){ .fd = w->own_bell, .sleeper = &w->page->sleep };
	ev_timer_init(&c->pace, worker_on_wakeup, PACE_S, PACE_S);
	thread_start("checkpoint", disk_thread_main, &c->disk);
}

void copier_begin(struct copier *c, int fd, unsigned flags)
{
	c->disk.error = 0;
	c->fd = fd;
	c->flags = flags;
	c->bytes = c->unsynced = 0;
	c->step_ns = clock_mono_ns();
	c->followed = c->w->page->followed;
	c->checkpoint = checkpoint_begin(&c->w->shard, c->w->shards);
	ev_timer_again(c->w->loop, &c->pace);
}

void copier_stop(struct copier *c)
{
	ev_timer_stop(c->w->loop, &c->pace);
	checkpoint_end(c->checkpoint);
	c->checkpoint = NULL;
}

int copier_release(struct copier *c)
{
	c->w->claim.copier_bytes = 0;
	int fd = c->fd;
	buf_free(&c->out);
	buf_free(&c->given);
	c->fd = -1;
	return fd;
}

static enum copier_result fail(struct copier *c, int error, const char *why)
{
	copier_stop(c);
	c->error = error;
	c->why = why;
	return COPIER_FAILED;
}

static bool is_step_due(struct copier *c)
{
	/* A stop may be waiting for this copy. */
	const bool is_unpaced = (c->flags & COPIER_UNPACED) || c->w->clock->shutdown.is_waiting;
	uint64_t rate = is_unpaced ? 0 : c->w->settings.checkpoint_rate;
	uint64_t now = clock_mono_ns();
	uint64_t next = c->step_ns + (rate > 0 ? STEP_BYTES * 1000000000ull / rate : 0);
	if (now < next || checkpoint_is_copied(c->checkpoint))
		return false;
	c->step_ns = now - next > BURST_NS ? now - BURST_NS : next;
	return true;
}

static uint64_t unwritten_max(const struct copier *c)
{
	const uint64_t share = c->w->shard.node_part_bytes / UNWRITTEN_SHARE;
	if (share == 0 || share > UNWRITTEN_MAX)
		return UNWRITTEN_MAX;
	return share > WRITE_BYTES ? share : WRITE_BYTES;
}

static void write_out(struct copier *c, bool is_last)
{
	struct buf filled = c->out;
	c->out = c->given;
	c->given = filled;
	c->unsynced += filled.len;
	bool with_sync = (c->flags & COPIER_DURABLE) && (is_last || c->unsynced >= SYNC_BYTES);
	if (with_sync)
		c->unsynced = 0;
	disk_thread_give(&c->disk,
			 (struct disk_job){ .call = with_sync ? DISK_WRITE_AND_SYNC : DISK_WRITE,
					    .fd = c->fd,
					    .from = filled.data,
					    .bytes = filled.len,
					    .at = (off_t)c->bytes });
	c->bytes += filled.len;
	buf_clear(&c->out);
	if (c->out.cap > UNWRITTEN_MAX || spill_has(c->out.data))
		buf_free(&c->out);
}

/* Clients write faster than the disk. Delays them in proportion to the backlog, or the copy would
 * never end. */
static void hold_back(struct copier *c, uint64_t backlog)
{
	for (uint64_t ms = backlog / BACKLOG_PER_MS; ms > 0 && disk_thread_is_busy(&c->disk);
	     ms--) {
		crashpage_beat(c->w->crash);
		nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
	}
}

static enum copier_result copy(struct copier *c, uint64_t followed, uint64_t bytes)
{
	struct shardpage *page = c->w->page;
	uint64_t lsn = c->w->log ? atomic_load_explicit(&page->log.end, memory_order_acquire) : 0;
	switch (checkpoint_step(c->checkpoint, lsn, followed, bytes, &c->out)) {
	case CHECKPOINT_GOES_ON:
		page->checkpoint.progress = checkpoint_progress(c->checkpoint);
		return COPIER_WORKED;
	case CHECKPOINT_LOST:
		return fail(c, -ENOBUFS, "the data changes faster than the disk can write it");
	case CHECKPOINT_TOO_LONG:
		return fail(c, -EFBIG, "a key, string or element is longer than 512 MiB");
	case CHECKPOINT_NO_SPACE:
		return fail(c, -ENOSPC, "a large element fits neither on the disk nor in memory");
	case CHECKPOINT_DONE:
		break;
	}
	copier_stop(c);
	return COPIER_DONE;
}

static uint64_t memory_of(const struct buf *b)
{
	return spill_has(b->data) ? 0 : b->len;
}

enum copier_result copier_step(struct copier *c)
{
	bool is_idle = !disk_thread_is_busy(&c->disk);
	if (is_idle && c->disk.error != 0)
		return fail(c, c->disk.error, "its file cannot be written");
	if (is_idle && c->out.len >= WRITE_BYTES)
		write_out(c, false);
	/* Each step writes more than has changed since the last one, so the backlog shrinks. */
	uint64_t followed = c->w->page->followed, fresh = followed - c->followed;
	c->followed = followed;
	uint64_t backlog = checkpoint_backlog(c->checkpoint);
	c->w->claim.copier_bytes = backlog + memory_of(&c->out) + memory_of(&c->given);
	if (c->out.len >= unwritten_max(c)) {
		hold_back(c, backlog);
		return COPIER_WAITS;
	}
	bool is_due = is_step_due(c);
	if (!is_due && backlog < CHECKPOINT_FOLLOW_BYTES)
		return COPIER_WAITS;
	return copy(c, fresh + backlog / 16 + CHECKPOINT_FOLLOW_BYTES,
		    is_due ? STEP_BYTES + fresh / SHARE : 0);
}

enum copier_result copier_cut(struct copier *c)
{
	checkpoint_defer_end(c->checkpoint, false);
	enum copier_result result;
	do
		result = copy(c, UINT64_MAX, UINT64_MAX);
	while (result == COPIER_WORKED); /* a key may have been renamed just now */
	return result;
}

enum copier_result copier_flush(struct copier *c)
{
	if (disk_thread_is_busy(&c->disk))
		return COPIER_WAITS;
	if (c->disk.error != 0)
		return fail(c, c->disk.error, "its file cannot be written");
	if (c->out.len == 0) {
		buf_free(&c->out); /* a snapshot's file stays open while the exporter runs */
		buf_free(&c->given);
		c->w->claim.copier_bytes = 0;
		return COPIER_DONE;
	}
	write_out(c, true);
	return COPIER_WORKED;
}
