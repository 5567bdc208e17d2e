#include "memory/training.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/ipc/control.h"
#include "bulkhead/ipc/procfd.h"

enum { RESULT_BYTES_MAX = sizeof(struct trainer_result) + TRAINER_DICTIONARY_MAX };

void training_begin(struct training *t, uint32_t generation, const struct dictionary *current,
		    struct buf *records)
{
	const struct trainer_request request = { current != NULL ? (uint32_t)current->len : 0,
						 (uint32_t)records->len };
	*t = (struct training){ .state = TRAINING_ASKED, .link = -1, .records = *records };
	*records = (struct buf){ 0 };
	buf_append(&t->head, &request, sizeof(request));
	if (current != NULL)
		buf_append(&t->head, current->bytes, current->len);
	if (control_send(PROCFD_CONTROL, generation, CONTROL_TRAIN, NULL, 0, NULL, 0, -1) < 0)
		t->state = TRAINING_FAILED;
}

/* The answer to a request that was abandoned serves the next one just as well. */
void training_link(struct training *t, int fd)
{
	if (t->state == TRAINING_ASKED) {
		t->link = fd;
		t->state = fd >= 0 ? TRAINING_LINKED : TRAINING_FAILED;
	} else if (fd >= 0) {
		close(fd);
	}
}

void training_take_link(struct training *t)
{
	static struct control_message msg;
	const unsigned type = t->state == TRAINING_ASKED ? control_peek(PROCFD_CONTROL) : 0;
	if ((type == CONTROL_TRAINER || type == CONTROL_TRAIN) &&
	    control_recv(PROCFD_CONTROL, &msg) == 1)
		training_link(t, msg.fd);
}

/* These two return what write() and read() do. */
static ssize_t send_more(struct training *t)
{
	const bool is_in_head = t->sent < t->head.len;
	const struct buf *part = is_in_head ? &t->head : &t->records;
	const size_t at = is_in_head ? t->sent : t->sent - t->head.len;
	const ssize_t n = write(t->link, part->data + at, part->len - at);
	t->sent += n > 0 ? (size_t)n : 0;
	if (t->sent == t->head.len + t->records.len) {
		buf_free(&t->records);
		buf_clear(&t->head);
		buf_reserve(&t->head, RESULT_BYTES_MAX);
		t->sent = SIZE_MAX;
	}
	return n;
}

static ssize_t receive_more(struct training *t)
{
	const ssize_t n = read(t->link, t->head.data + t->head.len, RESULT_BYTES_MAX - t->head.len);
	t->head.len += n > 0 ? (size_t)n : 0;
	if (t->head.len >= sizeof(t->result)) {
		memcpy(&t->result, t->head.data, sizeof(t->result));
		if (t->head.len - sizeof(t->result) == t->result.dictionary_len)
			t->state = TRAINING_DONE;
	}
	return n;
}

void training_go_on(struct training *t)
{
	if (t->state != TRAINING_LINKED)
		return;
	const ssize_t n = t->sent != SIZE_MAX ? send_more(t) : receive_more(t);
	if (t->state == TRAINING_LINKED && (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR)))
		t->state = TRAINING_FAILED;
}

const void *training_dictionary(const struct training *t)
{
	return t->head.data + sizeof(t->result);
}

void training_end(struct training *t)
{
	if (t->state != TRAINING_NONE && t->link >= 0)
		close(t->link);
	buf_free(&t->head);
	buf_free(&t->records);
	*t = (struct training){ .state = TRAINING_NONE };
}
