/* With a WAL the file has a name in the shard's directory, because it may hold a committed frame
 * that a successor has to write (log/buffer.h). A successor reads the undo records of an
 * interrupted transaction from the descriptor that the supervisor has kept.
 *
 * Invariant: a worker asks for its own file only after that rollback. The supervisor may drop the
 * predecessor's file then, and opening the same one empties it. */
#include "wal/wal.h"

#include <sys/mman.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/ipc/procfd.h"
#include "bulkhead/store/undo_spill.h"
#include "wal/log-local.h"

static bool is_asked, is_rolling_back;
static uint64_t failed_ms; /* 0: the last request has not failed */
static uint8_t *predecessors;

static void ask(struct worker *w, enum spill_owner owner)
{
	const struct control_log msg = { .request = LOG_SPILL, .number = owner };
	is_asked = control_send(PROCFD_CONTROL, w->generation, CONTROL_LOG_ASK, &msg, sizeof(msg),
				NULL, 0, -1) == 0;
	failed_ms = is_asked ? 0 : clock_mono_ms();
}

static void await_answer(struct worker *w)
{
	while (is_asked)
		log_await_control(w);
}

void spill_file_start(struct worker *w)
{
	spill_set_node_memory(w->settings.node_memory);
	is_rolling_back = undo_spill_find(w->page).bytes > 0;
	ask(w, is_rolling_back ? SPILL_OF_PREDECESSOR : SPILL_OF_ASKER);
	if (!is_rolling_back)
		return;
	if (!is_asked) /* the supervisor is gone, and the next one's worker tries again */
		_exit(EX_OK);
	await_answer(w);
}

/* It waits, because the interrupted request runs again and needs the file too. */
void spill_file_end_rollback(struct worker *w)
{
	if (!is_rolling_back)
		return;
	is_rolling_back = false;
	undo_spill_use(NULL);
	if (predecessors != NULL)
		(void)munmap(predecessors, SPILL_FILE_BYTES_MAX);
	ask(w, SPILL_OF_ASKER);
	await_answer(w);
}

static void open_own(struct worker *w, int fd)
{
	const struct wal_spilled frame =
		w->log ? wal_find_spilled(w->page) : (struct wal_spilled){ 0 };
	const uint8_t *base = fd >= 0 ? spill_open(fd, frame.offset, frame.bytes) : NULL;
	undo_spill_use(base);
	if (base == NULL)
		failed_ms = clock_mono_ms();
	if (w->log) {
		w->log->wal.spill = base;
		w->log->writer.spill = base;
	}
}

bool spill_file_told(struct worker *w, struct control_message *msg)
{
	const struct control_log *answer = control_payload(msg, sizeof(*answer));
	if (!answer || answer->request != LOG_SPILL)
		return false;
	is_asked = false;
	if (answer->number == SPILL_OF_ASKER) {
		open_own(w, msg->fd);
		msg->fd = -1; /* taken */
	} else if (spill_file_covers(msg->fd, undo_spill_find(w->page))) {
		predecessors = spill_map(msg->fd, false);
		undo_spill_use(predecessors);
	}
	return true;
}

void spill_file_await(struct worker *w)
{
	spill_file_end_rollback(w);
	await_answer(w);
}

void spill_file_retry(struct worker *w)
{
	if (failed_ms != 0 && clock_mono_ms() - failed_ms >= OPEN_RETRY_MS)
		ask(w, SPILL_OF_ASKER);
}
