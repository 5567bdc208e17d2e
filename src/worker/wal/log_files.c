/* The log's files come from the supervisor, one message each. */
#include <errno.h>
#include <poll.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/procfd.h"
#include "wal/log-local.h"
#include "wal/wal.h"

enum { POLL_MS = 100 };

void log_send(struct worker_log *log, enum log_request request, uint64_t number)
{
	struct control_log msg = { .request = request, .number = number };
	while (control_send(PROCFD_CONTROL, log->w->generation, CONTROL_LOG_ASK, &msg, sizeof(msg),
			    NULL, 0, -1) == -EAGAIN)
		(void)poll(NULL, 0, 1);
}

void log_await_control(struct worker *w)
{
	(void)poll(&(struct pollfd){ .fd = PROCFD_CONTROL, .events = POLLIN }, 1, POLL_MS);
	crashpage_beat(w->crash);
	w->hooks.read_control(w);
	if (w->is_orphan)
		_exit(EX_OK);
}

int log_ask(struct worker_log *log, enum log_request request, uint64_t number,
	    struct control_log *ret)
{
	log->is_answered = false;
	log_send(log, request, number);
	while (!log->is_answered && log->is_reopened) {
		(void)poll(&(struct pollfd){ .fd = log->writer_bell.fd, .events = POLLIN }, 1, -1);
		doorbell_clear(log->writer_bell.fd);
	}
	while (!log->is_answered)
		log_await_control(log->w);
	if (ret)
		*ret = log->answer;
	int fd = log->answer_fd;
	log->answer_fd = -1;
	return log->answer.error != 0 ? -log->answer.error : fd;
}

void log_ask_next(struct worker_log *log)
{
	if (log->is_next_asked)
		return;
	log->is_next_asked = true;
	log_send(log, LOG_NEXT, 0);
}

void log_told(struct worker *w, struct control_message *msg)
{
	struct worker_log *log = w->log;
	const struct control_log *answer = control_payload(msg, sizeof(*answer));
	if (!log || !answer)
		panic("an answer about the log that nobody asked for");
	/* During recovery, only a repair writes a checkpoint, with log_ask(). */
	if (answer->request >= LOG_CHECKPOINT_NEW && log->order != WRITER_WAITS) {
		w->hooks.checkpoint_answer(w, msg);
		return;
	}
	if (answer->request == LOG_MIRROR && log->mirror.is_asked) {
		mirror_file_take(log, answer, msg->fd);
		msg->fd = -1;
		return;
	}
	if (answer->request != LOG_NEXT || !log->is_next_asked) {
		log->answer = *answer;
		log->answer_fd = msg->fd;
		log->is_answered = true;
		msg->fd = -1; /* kept */
		doorbell_kick(log->writer_bell.fd);
		return;
	}
	log->is_next_asked = false;
	log->next_failed_ms = msg->fd < 0 ? clock_mono_ms() : 0;
	if (msg->fd < 0)
		return; /* asked again, as long as one is missing */
	log->next_number = answer->number;
	atomic_store_explicit(&log->next_fd, msg->fd, memory_order_release);
	msg->fd = -1;
	doorbell_kick(log->writer_bell.fd);
}
