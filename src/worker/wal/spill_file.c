/* With a WAL the file has a name in the shard's directory, because it may hold a committed frame
 * that a successor has to write (log/buffer.h). */
#include "wal/spill_file.h"

#include <poll.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/ipc/procfd.h"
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

bool spill_file_told(struct worker *w, struct control_message *msg)
{
	const struct control_log *answer = control_payload(msg, sizeof(*answer));
	if (!answer || answer->request != LOG_SPILL)
		return false;
	const struct wal_spilled kept =
		w->log ? wal_find_spilled(w->page) : (struct wal_spilled){ 0 };
	const uint8_t *base = msg->fd >= 0 ? spill_open(msg->fd, kept.offset, kept.bytes) : NULL;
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

void spill_file_retry(struct worker *w)
{
	if (failed_ms != 0 && clock_mono_ms() - failed_ms >= OPEN_RETRY_MS)
		spill_file_ask(w);
}
