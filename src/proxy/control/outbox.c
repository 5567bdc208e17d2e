/* Messages to the supervisor that must not be lost when its socket is full.
 *
 * What goes this way is small and rare, except for what MONITOR clients of other proxies shall see;
 * monitor.c keeps only one such message under way per proxy. So a queue that fills up means that
 * the supervisor does not read, and the caller then answers its client with an error.
 */
#include "control/outbox.h"

#include <errno.h>
#include <string.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/ipc/procfd.h"
#include "proxy.h"

struct letter {
	struct list link;
	enum control_type type;
	size_t len;
	uint8_t bytes[];
};

static struct list queue = { &queue, &queue };
static size_t queued_bytes;
static struct ev_io writable;

static void on_writable(struct ev_loop *loop, struct ev_io *io, int events)
{
	(void)events;
	while (!list_empty(&queue)) {
		struct letter *l = list_container(queue.next, struct letter, link);
		int rc = control_send(PROCFD_CONTROL, proxy.generation, l->type, l->bytes, l->len,
				      NULL, 0, -1);
		if (rc == -EAGAIN)
			return;
		list_remove(&l->link);
		queued_bytes -= l->len;
		mem_free(l);
	}
	ev_io_stop(loop, io);
}

static bool enqueue(enum control_type type, const void *payload, size_t len, const void *tail,
		    size_t tail_len)
{
	if (queued_bytes + len + tail_len > OUTBOX_BYTES_MAX)
		return false;
	struct letter *l = mem_alloc(sizeof(*l) + len + tail_len);
	l->type = type;
	l->len = len + tail_len;
	memcpy(l->bytes, payload, len);
	if (tail_len)
		memcpy(l->bytes + len, tail, tail_len);
	queued_bytes += l->len;
	list_append(&queue, &l->link);
	if (!ev_is_active(&writable)) {
		ev_io_init(&writable, on_writable, PROCFD_CONTROL, EV_WRITE);
		ev_io_start(proxy.loop, &writable);
	}
	return true;
}

size_t outbox_backlog(void)
{
	return queued_bytes;
}

bool outbox_send(enum control_type type, const void *payload, size_t len, const void *tail,
		 size_t tail_len)
{
	if (len + tail_len > CONTROL_PAYLOAD_MAX)
		return false;
	if (!list_empty(&queue))
		return enqueue(type, payload, len, tail, tail_len);
	int rc = control_send(PROCFD_CONTROL, proxy.generation, type, payload, len, tail, tail_len,
			      -1);
	if (rc == -EAGAIN)
		return enqueue(type, payload, len, tail, tail_len);
	if (rc < 0)
		log_warn("cannot send message %d to the supervisor: %s", (int)type, strerror(-rc));
	return rc == 0;
}
