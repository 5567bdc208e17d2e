/* With a WAL the file has a name in the shard's directory, because it may hold a committed frame
 * that a successor has to write (log/buffer.h). Without one, the supervisor keeps it open. So a
 * successor also finds the undo records of an interrupted removal there. */
#include "wal/spill_file.h"

#include <poll.h>
#include <sys/param.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/store/undo_spill.h"
#include "wal/log-local.h"

enum { POLL_MS = 100 };

static bool is_asked;
static uint64_t failed_ms; /* 0: the last request has not failed */

void spill_file_ask(struct worker *w)
{
	const struct control_log msg = { .request = LOG_SPILL };
	spill_set_node_memory(w->settings.node_memory);
	is_asked = control_send(PROCFD_CONTROL, w->generation, CONTROL_LOG_ASK, &msg, sizeof(msg),
				NULL, 0, -1) == 0;
	failed_ms = is_asked ? 0 : clock_mono_ms();
}

/* Returns one range over all that the predecessor has left in the file. */
static struct spill_range find_kept(const struct worker *w, struct spill_range undo)
{
	const struct wal_spilled frame =
		w->log ? wal_find_spilled(w->page) : (struct wal_spilled){ 0 };
	if (frame.bytes == 0 || undo.bytes == 0)
		return undo.bytes > 0 ? undo : (struct spill_range){ frame.offset, frame.bytes };
	const uint64_t offset = MIN(frame.offset, undo.offset);
	return (struct spill_range){
		offset, MAX(frame.offset + frame.bytes, undo.offset + undo.bytes) - offset
	};
}

bool spill_file_told(struct worker *w, struct control_message *msg)
{
	const struct control_log *answer = control_payload(msg, sizeof(*answer));
	if (!answer || answer->request != LOG_SPILL)
		return false;
	const struct spill_range undo = undo_spill_find(w->page), kept = find_kept(w, undo);
	const bool has_undo = spill_file_covers(msg->fd, undo);
	const uint8_t *base = msg->fd >= 0 ? spill_open(msg->fd, kept.offset, kept.bytes) : NULL;
	undo_spill_use(has_undo ? base : NULL);
	msg->fd = -1; /* taken */
	is_asked = false;
	if (base == NULL)
		failed_ms = clock_mono_ms();
	if (w->log) {
		w->log->wal.spill = base;
		w->log->writer.spill = base;
	}
	return true;
}

void spill_file_await(struct worker *w)
{
	while (is_asked) {
		(void)poll(&(struct pollfd){ .fd = PROCFD_CONTROL, .events = POLLIN }, 1, POLL_MS);
		crashpage_beat(w->crash);
		w->hooks.read_control(w);
		if (w->is_orphan)
			_exit(EX_OK);
	}
}

void spill_file_await_undo(struct worker *w)
{
	if (undo_spill_find(w->page).bytes > 0)
		spill_file_await(w);
}

void spill_file_release_undo(const struct worker *w)
{
	if (!w->log) /* else the WAL releases the range, once it has written the frame */
		spill_keep(NULL);
}

void spill_file_retry(struct worker *w)
{
	if (failed_ms != 0 && clock_mono_ms() - failed_ms >= OPEN_RETRY_MS)
		spill_file_ask(w);
}
