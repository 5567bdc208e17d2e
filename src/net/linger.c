#include "bulkhead/net/linger.h"

#include <errno.h>
#include <ev.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/net/loop.h"

/* No event reports an acknowledgement. */
#define POLL_S 0.02

enum { DISCARD_BYTES = 64 << 10 };

struct lingering {
	struct list link;
	ev_io reader;
	int unacked_bytes;
	uint64_t progress_ms; /* when that number last changed */
	bool has_grace;
	bool is_active; /* the peer has sent more since the half-close */
};

/* Sockets with and without unacknowledged output; each list has its oldest entry first. */
static struct list sending = { &sending, &sending }, delivered = { &delivered, &delivered };
static unsigned count, cut_short;
static bool is_exiting;
static ev_timer poll_timer;

static struct lingering *of_link(struct list *link)
{
	return list_container(link, struct lingering, link);
}

/* After shutdown(2). TCP counts the FIN as a byte, which is not worth waiting for. */
static int unacked_bytes(int fd)
{
	int bytes = 0;
	return ioctl(fd, SIOCOUTQ, &bytes) == 0 && bytes > 1 ? bytes - 1 : 0;
}

/* Frees the entry, and returns its socket. */
static int release(struct lingering *l)
{
	const int fd = l->reader.fd;
	loop_unwatch(&l->reader);
	list_remove(&l->link);
	mem_free(l);
	if (--count == 0)
		ev_timer_stop(EV_DEFAULT, &poll_timer);
	return fd;
}

static void review(struct lingering *l, uint64_t now_ms)
{
	const int bytes = unacked_bytes(l->reader.fd);
	if (bytes != l->unacked_bytes || bytes == 0)
		l->progress_ms = now_ms;
	l->unacked_bytes = bytes;
	if (bytes == 0 && l->has_grace) {
		list_remove(&l->link);
		list_append(&delivered, &l->link);
	} else if (bytes == 0 || now_ms - l->progress_ms >= LINGER_STALL_MS) {
		close(release(l));
	}
}

static void close_delivered(uint64_t now_ms)
{
	list_each_safe (it, &delivered) {
		struct lingering *l = of_link(it);
		const uint64_t waited_ms = now_ms - l->progress_ms;
		if (waited_ms < (is_exiting ? LINGER_SILENCE_MS : LINGER_GRACE_MS))
			return;
		cut_short += !l->is_active && waited_ms < LINGER_GRACE_MS;
		if (!l->is_active || waited_ms >= LINGER_GRACE_MS)
			close(release(l));
	}
}

static void on_poll(struct ev_loop *loop, ev_timer *timer, int events)
{
	const uint64_t now_ms = clock_mono_ms();
	(void)loop;
	(void)timer;
	(void)events;
	list_each_safe (it, &sending)
		review(of_link(it), now_ms);
	close_delivered(now_ms);
}

bool linger_discard(int fd)
{
	static char bytes[DISCARD_BYTES];
	const ssize_t n = recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT);
	return n > 0 || (n < 0 && (errno == EAGAIN || errno == EINTR));
}

/* After the end of the input nothing causes a reset, so the kernel sends the rest by itself. */
static void on_input(struct ev_loop *loop, ev_io *io, int events)
{
	struct lingering *l = io->data;
	(void)loop;
	(void)events;
	l->is_active = true;
	if (!linger_discard(io->fd))
		close(release(l));
}

void linger_close(int fd, bool has_grace)
{
	if (!linger_discard(fd) || shutdown(fd, SHUT_WR) != 0) {
		close(fd);
		return;
	}
	linger_trim(LINGER_SOCKETS_MAX - 1);
	struct lingering *l = mem_calloc(1, sizeof(*l));
	l->has_grace = has_grace;
	ev_io_init(&l->reader, on_input, fd, EV_READ);
	l->reader.data = l;
	ev_io_start(EV_DEFAULT, &l->reader);
	list_append(&sending, &l->link);
	if (count++ == 0) {
		ev_timer_init(&poll_timer, on_poll, POLL_S, POLL_S);
		ev_timer_start(EV_DEFAULT, &poll_timer);
	}
	review(l, clock_mono_ms());
}

unsigned linger_count(void)
{
	return count;
}

static void trim(struct list *sockets, unsigned max)
{
	list_each_safe (it, sockets) {
		if (count <= max)
			return;
		close(release(of_link(it)));
	}
}

void linger_trim(unsigned max)
{
	trim(&delivered, max);
	trim(&sending, max);
}

int linger_take(void)
{
	if (count == 0)
		return -1;
	return release(of_link(list_empty(&sending) ? delivered.prev : sending.prev));
}

void linger_end_grace(void)
{
	is_exiting = true;
	close_delivered(clock_mono_ms());
}

unsigned linger_count_cut_short(void)
{
	return cut_short;
}
