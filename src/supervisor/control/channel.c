
#include "bulkhead/supervisor/channel.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"

/* How long to wait when the kernel refuses descriptors because too many are under way. */
#define RETRY_SECONDS 0.02

/* Room for a few of the largest messages, so that relays rarely need the queue. */
#define SEND_BUFFER_BYTES (512 << 10)

/* Messages a dead role can have left: more than its socket buffer holds. */
#define POSTHUMOUS_MAX 4096

#define NO_SOURCE UINT32_MAX

struct queued {
	struct list link;
	enum control_type type;
	uint32_t source; /* of an offer, else NO_SOURCE */
	int fd;          /* a duplicate, -1: none */
	size_t len;
	_Alignas(8) uint8_t payload[];
};

static void drop_head(struct channel *ch)
{
	struct queued *q = list_container(ch->queue.next, struct queued, link);

	list_remove(&q->link);
	ch->queued--;
	ch->queued_bytes -= q->len;
	if (q->source != NO_SOURCE)
		ch->offered[q->source]--;
	if (q->fd >= 0)
		close(q->fd);
	mem_free(q);
}

static void break_channel(struct channel *ch, const char *why)
{
	if (ch->is_broken)
		return;
	ch->is_broken = true;
	ev_io_stop(ch->loop, &ch->reader);
	ev_io_stop(ch->loop, &ch->writer);
	ev_timer_stop(ch->loop, &ch->retry);
	ch->on_broken(ch->arg, why);
}

/* Looks at the result of control_send(). Returns true if the message needs no second attempt. */
static bool is_settled(struct channel *ch, int result)
{
	switch (result) {
	case 0:
	case -EPIPE: /* the role is dead or dying: its death follows */
	case -ECONNRESET:
		return true;
	case -EAGAIN:
		ev_io_start(ch->loop, &ch->writer);
		return false;
	case -ETOOMANYREFS:
	case -ENOBUFS:
	case -ENOMEM:
		ev_io_stop(ch->loop, &ch->writer);
		ev_timer_again(ch->loop, &ch->retry);
		return false;
	default:
		errno = -result;
		log_error("cannot send a control message: %m");
		break_channel(ch, "cannot write to its control socket");
		return true;
	}
}

static void flush_queue(struct channel *ch)
{
	while (!list_empty(&ch->queue)) {
		struct queued *q = list_container(ch->queue.next, struct queued, link);

		if (!is_settled(ch, control_send(ch->fd, ch->generation, q->type, q->payload,
						 q->len, NULL, 0, q->fd)))
			return;
		drop_head(ch);
		if (ch->is_broken)
			return;
	}
	ev_io_stop(ch->loop, &ch->writer);
}

static void on_writable(struct ev_loop *loop, ev_io *w, int events)
{
	(void)loop;
	(void)events;
	flush_queue(w->data);
}

static void on_retry(struct ev_loop *loop, ev_timer *w, int events)
{
	(void)events;
	ev_timer_stop(loop, w);
	flush_queue(w->data);
}

/* Reads at most `limit` messages. */
static void read_messages(struct channel *ch, int limit)
{
	/* One message is 64 KiB; the supervisor has one thread and handles one message at a
	 * time. */
	static struct control_message msg;

	for (int i = 0; i < limit && !ch->is_eof && !ch->is_broken; i++) {
		int result = control_recv(ch->fd, &msg);

		if (result == -EAGAIN)
			return;
		if (result == 1) {
			ch->on_message(ch->arg, &msg);
			continue;
		}
		if (result == 0 || result == -ECONNRESET) {
			ch->is_eof = true;
			ev_io_stop(ch->loop, &ch->reader);
			if (ch->on_eof)
				ch->on_eof(ch->arg);
			return;
		}
		break_channel(ch, "it sent an invalid control message");
	}
}

static void on_readable(struct ev_loop *loop, ev_io *w, int events)
{
	(void)loop;
	(void)events;
	read_messages(w->data, CHANNEL_READ_BATCH);
}

void channel_init(struct channel *ch, struct ev_loop *loop,
		  void (*on_message)(void *arg, struct control_message *msg),
		  void (*on_broken)(void *arg, const char *why), void *arg)
{
	*ch = (struct channel){
		.fd = -1, .loop = loop, .on_message = on_message, .on_broken = on_broken, .arg = arg
	};
	list_init(&ch->queue);
	ev_init(&ch->reader, on_readable);
	ev_init(&ch->writer, on_writable);
	ev_init(&ch->retry, on_retry);
	ch->retry.repeat = RETRY_SECONDS;
	ch->reader.data = ch->writer.data = ch->retry.data = ch;
}

void channel_open(struct channel *ch, int fd, uint32_t generation)
{
	int bytes = SEND_BUFFER_BYTES;

	BH_ASSERT(ch->fd < 0 && fd >= 0);
	/* A smaller buffer only means that the queue is used more often. */
	setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof(bytes));
	ch->fd = fd;
	ch->generation = generation;
	ch->is_eof = false;
	ch->is_broken = false;
	ev_io_set(&ch->reader, fd, EV_READ);
	ev_io_set(&ch->writer, fd, EV_WRITE);
	ev_io_start(ch->loop, &ch->reader);
}

static void enqueue(struct channel *ch, uint32_t source, enum control_type type,
		    const void *payload, size_t len, const void *tail, size_t tail_len, int fd)
{
	struct queued *q;
	int copy = -1;

	if (ch->queued >= CHANNEL_QUEUE_MAX ||
	    ch->queued_bytes + len + tail_len > CHANNEL_QUEUE_BYTES_MAX) {
		break_channel(ch, "it does not read its control socket");
		return;
	}
	if (fd >= 0) {
		/* The caller may close its descriptor before this message leaves. */
		copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
		if (copy < 0) {
			log_error("cannot queue a control message with a descriptor: %m");
			break_channel(ch, "the supervisor is out of file descriptors");
			return;
		}
	}
	q = mem_alloc(sizeof(*q) + len + tail_len);
	list_init(&q->link);
	q->type = type;
	q->source = source;
	q->fd = copy;
	q->len = len + tail_len;
	if (len > 0)
		memcpy(q->payload, payload, len);
	if (tail_len > 0)
		memcpy(q->payload + len, tail, tail_len);
	list_append(&ch->queue, &q->link);
	ch->queued++;
	ch->queued_bytes += q->len;
}

void channel_send_tail(struct channel *ch, enum control_type type, const void *payload, size_t len,
		       const void *tail, size_t tail_len, int fd)
{
	if (ch->fd < 0 || ch->is_eof || ch->is_broken)
		return;
	if (list_empty(&ch->queue) &&
	    is_settled(ch, control_send(ch->fd, ch->generation, type, payload, len, tail, tail_len,
					fd)))
		return;
	enqueue(ch, NO_SOURCE, type, payload, len, tail, tail_len, fd);
}

void channel_offer(struct channel *ch, uint32_t source, enum control_type type, const void *payload,
		   size_t len, const void *tail, size_t tail_len)
{
	BH_ASSERT(source < CHANNEL_SOURCES_MAX);
	if (ch->fd < 0 || ch->is_eof || ch->is_broken)
		return;
	if (list_empty(&ch->queue) &&
	    is_settled(ch, control_send(ch->fd, ch->generation, type, payload, len, tail, tail_len,
					-1)))
		return;
	if (ch->offered[source] == CHANNEL_OFFERS_MAX) {
		if (ch->dropped++ == 0)
			log_warn("dropping messages from proxy %u: the receiving process is not "
				 "keeping up",
				 source);
		return;
	}
	ch->offered[source]++;
	enqueue(ch, source, type, payload, len, tail, tail_len, -1);
}

void channel_send(struct channel *ch, enum control_type type, const void *payload, size_t len,
		  int fd)
{
	channel_send_tail(ch, type, payload, len, NULL, 0, fd);
}

void channel_finish(struct channel *ch)
{
	if (ch->fd < 0)
		return;
	if (!ch->is_broken)
		read_messages(ch, POSTHUMOUS_MAX);
	ev_io_stop(ch->loop, &ch->reader);
	ev_io_stop(ch->loop, &ch->writer);
	ev_timer_stop(ch->loop, &ch->retry);
	while (!list_empty(&ch->queue))
		drop_head(ch);
	close(ch->fd);
	ch->fd = -1;
}
