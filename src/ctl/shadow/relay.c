#include "shadow/shadow-local.h"

#include <errno.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/net/linger.h"

enum { BACKLOG_BYTES_MAX = 1 << 20, ACCEPTS_MAX = 64, LISTEN_BACKLOG = 4096 };
#define ACCEPT_PAUSE_S 0.1

struct session {
	struct list node;
	struct wire client, primary;
	struct tap *tap;
	bool has_client_ended, has_primary_ended;
};

static struct {
	const struct address *listen_at, *primary;
	size_t tap_bytes;
	ev_io listener;
	ev_timer pause;
	struct list sessions;
} relay;

static void destroy(struct session *s)
{
	list_remove(&s->node);
	linger_close(wire_detach(&s->client), false);
	wire_close(&s->primary);
	tap_destroy(s->tap);
	mem_free(s);
}

/* Each side is read only while the other takes the bytes. An end is passed on after them. */
static void update(void *owner)
{
	struct session *s = owner;

	if (s->has_primary_ended && wire_backlog(&s->client) == 0) {
		destroy(s);
		return;
	}
	if (s->has_client_ended && wire_backlog(&s->primary) == 0)
		(void)shutdown(s->primary.fd, SHUT_WR);
	wire_set_reading(&s->client,
			 !s->has_client_ended && wire_backlog(&s->primary) < BACKLOG_BYTES_MAX);
	wire_set_reading(&s->primary,
			 !s->has_primary_ended && wire_backlog(&s->client) < BACKLOG_BYTES_MAX);
}

static void on_request(void *owner, char *bytes, size_t n)
{
	struct session *s = owner;

	s->has_client_ended = n == 0;
	buf_append(&s->primary.out, bytes, n);
	wire_flush(&s->primary);
	tap_request_bytes(s->tap, bytes, n);
	update(s);
}

static void on_reply(void *owner, char *bytes, size_t n)
{
	struct session *s = owner;

	s->has_primary_ended = n == 0;
	if (n == 0 && s->primary.error != 0 && !s->has_client_ended)
		report_notice("primary %s: %s", relay.primary->text, strerror(s->primary.error));
	buf_append(&s->client.out, bytes, n);
	wire_flush(&s->client);
	tap_reply_bytes(s->tap, bytes, n);
	update(s);
}

static void begin_session(int fd)
{
	struct session *s = mem_calloc(1, sizeof(*s));
	int err;

	s->client = (struct wire){ .owner = s, .on_input = on_request, .on_drained = update };
	s->primary = (struct wire){ .owner = s, .on_input = on_reply, .on_drained = update };
	err = wire_connect(&s->primary, relay.primary);
	if (err != 0) {
		report_notice("primary %s: %s", relay.primary->text, strerror(-err));
		close(fd);
		mem_free(s);
		return;
	}
	wire_open(&s->client, fd);
	s->tap = tap_create(relay.tap_bytes);
	list_append(&relay.sessions, &s->node);
}

static void on_connection(struct ev_loop *loop, ev_io *w, int events)
{
	(void)events;
	for (int i = 0; i < ACCEPTS_MAX; i++) {
		int fd = accept4(w->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

		if (fd >= 0) {
			begin_session(fd);
			continue;
		}
		if (errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) {
			report_notice("cannot accept a connection: %s", strerror(errno));
			ev_io_stop(loop, w);
			ev_timer_set(&relay.pause, ACCEPT_PAUSE_S, 0.0);
			ev_timer_start(loop, &relay.pause);
		}
		return;
	}
}

static void on_pause_end(struct ev_loop *loop, ev_timer *w, int events)
{
	(void)w;
	(void)events;
	ev_io_start(loop, &relay.listener);
}

int relay_open(const struct address *listen_at, const struct address *primary, size_t tap_bytes)
{
	const int on = 1;
	int fd = socket(listen_at->socket.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -errno;
	(void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	if (bind(fd, (const struct sockaddr *)&listen_at->socket, listen_at->len) != 0 ||
	    listen(fd, LISTEN_BACKLOG) != 0) {
		int err = -errno;

		close(fd);
		return err;
	}
	relay.listen_at = listen_at;
	relay.primary = primary;
	relay.tap_bytes = tap_bytes;
	list_init(&relay.sessions);
	ev_init(&relay.pause, on_pause_end);
	ev_io_init(&relay.listener, on_connection, fd, EV_READ);
	ev_io_start(EV_DEFAULT, &relay.listener);
	return 0;
}

void relay_close(void)
{
	ev_timer_stop(EV_DEFAULT, &relay.pause);
	ev_io_stop(EV_DEFAULT, &relay.listener);
	close(relay.listener.fd);
	if (relay.listen_at->socket.ss_family == AF_UNIX)
		(void)unlink(relay.listen_at->text);
	list_each_safe (it, &relay.sessions)
		destroy(list_container(it, struct session, node));
}
