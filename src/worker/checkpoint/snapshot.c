/* The supervisor sends a file. The worker copies its shard into it, reports that, and appends
 * changes until it executes the cut, a cross-shard request. It keeps the file open until the
 * supervisor has removed its name, so that the blocks are freed by the disk thread.
 *
 * Nothing here survives the worker: the supervisor starts a new attempt after a restart. */
#include "checkpoint/checkpoint.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/procfd.h"
#include "request/request.h"

enum stage { STAGE_IDLE, STAGE_COPYING, STAGE_COPIED, STAGE_FLUSHING, STAGE_ENDED };

static struct {
	struct copier copier;
	enum stage stage;
	struct control_snapshot report; /* of the current attempt */
	bool is_report_due;
	bool is_waiting_for_disk;
	/* Orders that have not been followed yet. */
	bool must_end;
	struct control_snapshot next;
	int next_fd; /* -1: no order to begin */
} snap = { .next_fd = -1 };

void snapshot_prepare(struct worker *w)
{
	copier_init(&snap.copier, w, COPIER_OF_SNAPSHOTS);
}

void snapshot_told(struct control_message *msg)
{
	const struct control_snapshot *order = control_payload(msg, sizeof(*order));
	if (!order)
		panic("short SNAPSHOT");
	if (snap.next_fd >= 0)
		close(snap.next_fd);
	snap.must_end = snap.stage != STAGE_IDLE;
	snap.next = *order;
	snap.next_fd = msg->fd;
	msg->fd = -1;
}

bool snapshot_needs_shard(void)
{
	return snap.next_fd >= 0 || snap.copier.checkpoint != NULL;
}

static void enter(enum stage stage, enum snapshot_state state)
{
	snap.stage = stage;
	snap.report.state = state;
	snap.is_report_due = true;
}

/* Returns true if something was done. */
static bool take_result(struct worker *w, enum copier_result result)
{
	if (result == COPIER_FAILED) {
		log_error("the snapshot of shard %u has failed: %s: %s", w->index, snap.copier.why,
			  strerror(-snap.copier.error));
		enter(STAGE_ENDED, SNAPSHOT_FAILED);
	} else if (result == COPIER_DONE && snap.stage == STAGE_FLUSHING) {
		enter(STAGE_ENDED, SNAPSHOT_WRITTEN);
	} else if (result == COPIER_DONE) {
		snap.report.changes = w->page->changes;
		snap.stage = STAGE_FLUSHING;
	} else if (snap.stage == STAGE_COPYING && checkpoint_is_copied(snap.copier.checkpoint)) {
		enter(STAGE_COPIED, SNAPSHOT_COPIED);
	}
	return result != COPIER_WAITS;
}

void snapshot_check_cut(struct worker *w)
{
	if (snap.stage != STAGE_COPIED || w->page->checkpoint.snapshot_cut != snap.report.number)
		return;
	w->page->feed.exported[FEED_EXPORT_OF_SNAPSHOT] = w->page->feed.tail.last_cut;
	(void)take_result(w, copier_cut(&snap.copier));
}

static bool begin(struct worker *w)
{
	/* Without a cut, the shards agree once each has executed all that the proxies left. */
	if (snap.next_fd < 0 || disk_thread_is_busy(&snap.copier.disk) ||
	    (snap.next.is_final && links_have_work(w)))
		return false;
	copier_begin(&snap.copier, snap.next_fd, snap.next.is_final ? COPIER_UNPACED : 0);
	checkpoint_defer_end(snap.copier.checkpoint, !snap.next.is_final);
	w->page->checkpoint.snapshot_cut = 0;
	snap.next_fd = -1;
	snap.report = snap.next;
	enter(STAGE_COPYING, SNAPSHOT_STARTED);
	return true;
}

static bool end(struct worker *w)
{
	copier_stop(&snap.copier);
	snap.stage = STAGE_ENDED;
	snap.is_report_due = false;
	if (disk_thread_is_busy(&snap.copier.disk))
		return false;
	disk_thread_give(&snap.copier.disk,
			 (struct disk_job){ .call = DISK_CLOSE,
					    .fd = copier_release(&snap.copier) });
	w->page->checkpoint.progress = 0;
	snap.stage = STAGE_IDLE;
	snap.must_end = false;
	return true;
}

static bool step(struct worker *w)
{
	if (snap.must_end)
		return end(w);
	switch (snap.stage) {
	case STAGE_IDLE:
		return begin(w);
	case STAGE_COPYING:
	case STAGE_COPIED:
		return take_result(w, copier_step(&snap.copier));
	case STAGE_FLUSHING:
		return take_result(w, copier_flush(&snap.copier));
	case STAGE_ENDED:
		break;
	}
	return false;
}

bool snapshot_turn(struct worker *w)
{
	bool was_busy = disk_thread_is_busy(&snap.copier.disk);
	bool has_worked = step(w);
	snap.is_waiting_for_disk = was_busy;
	if (snap.is_report_due)
		snap.is_report_due =
			control_send(PROCFD_CONTROL, w->generation, CONTROL_SNAPSHOT_STATE,
				     &snap.report, sizeof(snap.report), NULL, 0, -1) == -EAGAIN;
	return has_worked;
}

bool snapshot_has_news(void)
{
	return snap.is_waiting_for_disk && !disk_thread_is_busy(&snap.copier.disk);
}
