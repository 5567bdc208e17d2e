/*   NEW ──first byte──► WAITING ◄──► CONNECTING ──► OPEN ──► ENDING
 *
 * Bytes leave the source socket only once the other socket has taken them. So the process buffers
 * nothing, a slow reader slows its writer down, and a client can wait for a failover with its first
 * request unread. A tunnel that has been OPEN never gets another server, because the connection
 * has state there.
 *
 * Sockets are read in the order in which their bytes came, and a close goes with the bytes before
 * it. So a push does not pass an earlier consumer's close, nor a read an earlier write.
 *
 * A tunnel ends as a proxy's connection does (ADR 108). While it is ENDING, it discards requests
 * and passes on replies, such as the job that a BRPOP has taken, until the server closes. If the
 * client's socket fails, it discards replies and passes on the requests that have arrived.
 */
#include "relay-local.h"

#include <errno.h>
#include <ev.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/net/linger.h"
#include "bulkhead/tls/session.h"

enum {
	SLICE_BYTES = 64 << 10,
	FIRST_BYTE_MS = 10000, /* then the client is taken for one without TLS */
	PATIENCE_MS = 5000,    /* for a connection to a primary; longer than a failover */
	CONNECT_MS = 2000,     /* for one attempt */
	RETRY_MS = 50,
	/* Silence of a server that has been told to end: if its node is down, and if it is up. */
	DOWN_SILENCE_MS = 250,
	UP_SILENCE_MS = 5000,
	REFUSED_MAX = 4, /* sockets that may linger beyond the limit */
	REFRESH_MS = 10,
	IDLE_REFRESH_MS = 100, /* after IDLE_REFRESHES without an event on any tunnel */
	IDLE_REFRESHES = 100,
	WARN_EVERY_MS = 10000,
	KEEPALIVE_PROBES = 3,
};

enum state { NEW, WAITING, CONNECTING, OPEN, ENDING };

struct side {
	ev_io reader, writer;
	struct list readable; /* in tunnels.readable, or empty */
};

struct tunnel {
	struct list link;
	enum state state;
	struct side client, server; /* the server's socket exists from CONNECTING on */
	struct origin origin;
	ev_timer timer;
	uint64_t deadline_ms; /* for becoming OPEN */
	uint64_t progress_ms; /* while ENDING: when a reply last moved */
	unsigned attempts;
	unsigned node_id; /* of the server */
	bool is_client_gone;
};

static struct {
	struct list all;
	struct list readable; /* sides, until this turn's `reading` */
	ev_check reading;
	unsigned count, limit;
	unsigned open; /* in the state OPEN */
	int keepalive_s;
	ev_timer refresh; /* active while there are tunnels */
	unsigned quiet_refreshes;
} tunnels;

static char slice[SLICE_BYTES];

static void start_timer(struct tunnel *t, unsigned ms)
{
	ev_timer_stop(EV_DEFAULT, &t->timer);
	ev_timer_set(&t->timer, ms / 1000.0, 0);
	ev_timer_start(EV_DEFAULT, &t->timer);
}

static void set_state(struct tunnel *t, enum state state)
{
	tunnels.open += (unsigned)(state == OPEN) - (unsigned)(t->state == OPEN);
	t->state = state;
}

/* Returns the socket. */
static int side_stop(struct side *s)
{
	ev_io_stop(EV_DEFAULT, &s->reader);
	ev_io_stop(EV_DEFAULT, &s->writer);
	list_remove(&s->readable);
	return s->reader.fd;
}

static void destroy(struct tunnel *t)
{
	if (t->state == ENDING)
		ports_give(t->server.reader.fd);
	if (t->is_client_gone)
		linger_close(side_stop(&t->server), false);
	else if (t->state >= CONNECTING)
		close(side_stop(&t->server));
	linger_close(side_stop(&t->client), true);
	set_state(t, ENDING);
	ev_timer_stop(EV_DEFAULT, &t->timer);
	list_remove(&t->link);
	mem_free(t);
	if (--tunnels.count == 0)
		ev_timer_stop(EV_DEFAULT, &tunnels.refresh);
}

/* A TLS client cannot be told, so the log has the error too. */
static void report(int fd, bool is_tls, const char *error)
{
	static uint64_t warned_ms;
	char line[256];
	const int len = snprintf(line, sizeof(line), "-%.250s\r\n", error);
	if (!is_tls)
		(void)send(fd, line, (size_t)len, MSG_NOSIGNAL);
	if (warned_ms != 0 && clock_mono_ms() - warned_ms < WARN_EVERY_MS)
		return;
	warned_ms = clock_mono_ms();
	resolver_warn("refused a client of primary-port: %s", error);
}

static void refuse(struct tunnel *t, const char *error)
{
	report(t->client.reader.fd, t->origin.is_tls, error);
	destroy(t);
}

/* ---- passing bytes on ---- */

static void end_requests(struct tunnel *t)
{
	ev_io_start(EV_DEFAULT, &t->client.reader);
	ev_io_stop(EV_DEFAULT, &t->server.writer);
	(void)shutdown(t->server.reader.fd, SHUT_WR);
	set_state(t, ENDING);
}

enum flow { FLOWING, SOURCE_ENDED, TARGET_FAILED };

static enum flow pass_on(struct side *from, struct side *to)
{
	const ssize_t len = recv(from->reader.fd, slice, sizeof(slice), MSG_PEEK);
	if (len <= 0)
		return len < 0 && errno == EAGAIN ? FLOWING : SOURCE_ENDED;
	const ssize_t sent = send(to->writer.fd, slice, (size_t)len, MSG_NOSIGNAL);
	if (sent < 0 && errno != EAGAIN)
		return TARGET_FAILED;
	if (sent < len) {
		ev_io_stop(EV_DEFAULT, &from->reader);
		ev_io_start(EV_DEFAULT, &to->writer);
	}
	if (sent > 0 && recv(from->reader.fd, slice, (size_t)sent, MSG_TRUNC) != sent)
		return SOURCE_ENDED;
	return FLOWING;
}

static bool has_ended(const struct side *s)
{
	return ev_is_active(&s->reader) && recv(s->reader.fd, slice, 1, MSG_PEEK) == 0;
}

static void read_client(struct tunnel *t)
{
	if (t->state == OPEN &&
	    (pass_on(&t->client, &t->server) != FLOWING || has_ended(&t->client)))
		end_requests(t);
	else if (t->state == ENDING && !linger_discard(t->client.reader.fd))
		ev_io_stop(EV_DEFAULT, &t->client.reader);
}

static void read_server(struct tunnel *t)
{
	const enum flow flow = t->is_client_gone ? TARGET_FAILED : pass_on(&t->server, &t->client);
	t->is_client_gone = flow == TARGET_FAILED;
	if (t->state == ENDING)
		t->progress_ms = clock_mono_ms();
	if (flow == SOURCE_ENDED ||
	    (t->is_client_gone && (t->state == ENDING || !linger_discard(t->server.reader.fd))))
		destroy(t);
}

/* Ends an OPEN or ENDING tunnel even if its server or its client does not cooperate. */
static void end(struct tunnel *t)
{
	if (t->state == OPEN)
		end_requests(t);
	if (ev_is_active(&t->timer))
		return;
	t->progress_ms = clock_mono_ms();
	start_timer(t, DOWN_SILENCE_MS);
}

static bool is_overdue(const struct tunnel *t)
{
	const uint64_t idle_ms = clock_mono_ms() - t->progress_ms;
	if (ev_is_active(&t->client.writer))
		return idle_ms >= LINGER_STALL_MS;
	return idle_ms >= (target_is_up(t->node_id) ? UP_SILENCE_MS : DOWN_SILENCE_MS);
}

/* Resets the server's connection. After a plain close the kernel would go on sending the requests,
 * and a BRPOP that arrives when a partition has healed would take a job for nobody. */
static void abandon(struct tunnel *t)
{
	const struct linger reset = { .l_onoff = 1 };
	setsockopt(t->server.reader.fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
	t->is_client_gone = false; /* or the server's socket would linger */
	destroy(t);
}

/* ---- connecting ---- */

static void side_open(struct tunnel *t, struct side *s, int fd);

static void retry_later(struct tunnel *t, const char *cause)
{
	char error[200];
	if (t->state == CONNECTING)
		close(side_stop(&t->server));
	set_state(t, WAITING);
	if (clock_mono_ms() < t->deadline_ms) {
		start_timer(t, RETRY_MS);
		return;
	}
	/* LOADING is the one error after which all common clients try again. */
	snprintf(error, sizeof(error), "LOADING cannot connect to the primary: %s", cause);
	refuse(t, error);
}

static void attempt(struct tunnel *t)
{
	const char *cause = NULL;
	if (target_refusal() != NULL) {
		refuse(t, target_refusal());
		return;
	}
	const int fd = target_connect(&t->origin, t->attempts++, tunnels.open == 0, &cause);
	if (fd < 0) {
		retry_later(t, cause);
		return;
	}
	side_open(t, &t->server, fd);
	t->node_id = target_node();
	set_state(t, CONNECTING);
	ev_io_start(EV_DEFAULT, &t->server.writer);
	start_timer(t, CONNECT_MS);
}

static void finish_attempt(struct tunnel *t)
{
	int error = 0;
	socklen_t len = sizeof(error);
	if (getsockopt(t->server.writer.fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0)
		error = errno;
	if (error == 0 && !target_introduce(t->server.writer.fd, &t->origin))
		error = errno;
	if (error != 0) {
		retry_later(t, strerror(error));
		return;
	}
	ev_timer_stop(EV_DEFAULT, &t->timer);
	set_state(t, OPEN);
	ev_io_start(EV_DEFAULT, &t->client.reader);
	ev_io_start(EV_DEFAULT, &t->server.reader);
}

/* Frees no tunnel. */
static void follow_primary(void)
{
	if (!target_refresh())
		return;
	list_each (it, &tunnels.all) {
		struct tunnel *t = list_container(it, struct tunnel, link);
		if (t->state >= OPEN) {
			end(t);
		} else if (t->state == CONNECTING) {
			close(side_stop(&t->server));
			set_state(t, WAITING);
		}
		if (t->state == WAITING)
			start_timer(t, 0);
	}
}

static void begin(struct tunnel *t)
{
	ev_io_stop(EV_DEFAULT, &t->client.reader);
	follow_primary();
	t->deadline_ms = clock_mono_ms() + PATIENCE_MS;
	set_state(t, WAITING);
	attempt(t);
}

static void read_first_byte(struct tunnel *t)
{
	uint8_t byte;
	const ssize_t n = recv(t->client.reader.fd, &byte, 1, MSG_PEEK);
	if (n == 1) {
		t->origin.is_tls = byte == TLS_FIRST_BYTE;
		begin(t);
	} else if (n == 0 || errno != EAGAIN) {
		destroy(t);
	}
}

/* ---- events ---- */

static void refresh_every(unsigned ms)
{
	tunnels.refresh.repeat = ms / 1000.0;
	ev_timer_again(EV_DEFAULT, &tunnels.refresh);
}

/* Returns true if the relay was idle until now. */
static bool note_event(void)
{
	const bool was_idle = tunnels.quiet_refreshes == IDLE_REFRESHES;
	tunnels.quiet_refreshes = 0;
	if (was_idle)
		refresh_every(REFRESH_MS);
	return was_idle;
}

/* libev calls back in the reverse of the kernel's order. */
static void on_readable(struct ev_loop *loop, ev_io *io, int events)
{
	(void)loop;
	(void)events;
	list_insert(&tunnels.readable, &list_container(io, struct side, reader)->readable);
}

static void read_side(struct side *s)
{
	struct tunnel *t = s->reader.data;
	if (t->state == NEW)
		read_first_byte(t);
	else if (s == &t->client)
		read_client(t);
	else
		read_server(t);
}

static void on_reading(struct ev_loop *loop, ev_check *check, int events)
{
	(void)loop;
	(void)check;
	(void)events;
	if (!list_empty(&tunnels.readable) && note_event())
		follow_primary();
	while (!list_empty(&tunnels.readable)) {
		struct side *s = list_container(tunnels.readable.next, struct side, readable);
		list_remove(&s->readable);
		if (ev_is_active(&s->reader))
			read_side(s);
	}
}

static void on_writable(struct ev_loop *loop, ev_io *io, int events)
{
	struct tunnel *t = io->data;
	(void)events;
	ev_io_stop(loop, io);
	t->progress_ms = clock_mono_ms();
	if (t->state == CONNECTING)
		finish_attempt(t);
	else
		ev_io_start(loop, io == &t->client.writer ? &t->server.reader : &t->client.reader);
}

static void on_timer(struct ev_loop *loop, ev_timer *timer, int events)
{
	struct tunnel *t = timer->data;
	(void)loop;
	(void)events;
	(void)note_event();
	if (t->state == NEW)
		begin(t);
	else if (t->state == WAITING)
		attempt(t);
	else if (t->state == CONNECTING)
		retry_later(t, strerror(ETIMEDOUT));
	else if (is_overdue(t))
		abandon(t);
	else
		start_timer(t, RETRY_MS);
}

static void on_refresh(struct ev_loop *loop, ev_timer *timer, int events)
{
	(void)loop;
	(void)timer;
	(void)events;
	if (tunnels.quiet_refreshes < IDLE_REFRESHES && ++tunnels.quiet_refreshes == IDLE_REFRESHES)
		refresh_every(IDLE_REFRESH_MS);
	follow_primary();
}

static void side_open(struct tunnel *t, struct side *s, int fd)
{
	const int on = 1, idle_s = tunnels.keepalive_s, probes = KEEPALIVE_PROBES;
	const int interval_s = idle_s > probes ? idle_s / probes : 1;
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	if (idle_s > 0) {
		setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
		setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s));
		setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
		setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof(probes));
	}
	ev_io_init(&s->reader, on_readable, fd, EV_READ);
	ev_io_init(&s->writer, on_writable, fd, EV_WRITE);
	s->reader.data = s->writer.data = t;
	list_init(&s->readable);
}

void tunnels_init(unsigned limit, int keepalive_s)
{
	list_init(&tunnels.all);
	list_init(&tunnels.readable);
	ev_check_init(&tunnels.reading, on_reading);
	ev_set_priority(&tunnels.reading, -1); /* after on_readable(), before a tunnel's timer */
	ev_check_start(EV_DEFAULT, &tunnels.reading);
	ev_unref(EV_DEFAULT); /* the process ends with its last tunnel */
	tunnels.limit = limit;
	tunnels.keepalive_s = keepalive_s;
	ev_timer_init(&tunnels.refresh, on_refresh, 0, REFRESH_MS / 1000.0);
}

void tunnel_open(int fd, const union address *client)
{
	struct origin origin = { .client = *client, .is_local = address_is_loopback(client) };
	linger_trim(2 * (tunnels.limit - tunnels.count) + REFUSED_MAX);
	if (tunnels.count >= tunnels.limit)
		report(fd, false, "ERR max number of clients reached");
	if (tunnels.count >= tunnels.limit || !address_of_socket(fd, &origin.reached)) {
		linger_close(fd, true);
		return;
	}
	struct tunnel *t = mem_calloc(1, sizeof(*t));
	t->origin = origin;
	side_open(t, &t->client, fd);
	ev_io_start(EV_DEFAULT, &t->client.reader);
	ev_init(&t->timer, on_timer);
	ev_set_priority(&t->timer, EV_MINPRI); /* after a pause, what has arrived comes first */
	t->timer.data = t;
	start_timer(t, FIRST_BYTE_MS);
	list_append(&tunnels.all, &t->link);
	if (tunnels.count++ == 0)
		ev_timer_again(EV_DEFAULT, &tunnels.refresh);
}

void tunnels_end(void)
{
	linger_end_grace();
	list_each_safe (it, &tunnels.all) {
		struct tunnel *t = list_container(it, struct tunnel, link);
		if (t->state >= OPEN)
			end(t);
		else
			destroy(t);
	}
}
