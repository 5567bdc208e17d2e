#include "shadow/shadow-local.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "bulkhead/base/num.h"
#include "client.h"

enum { IDLE_BUFFER_MAX = 16 << 10, HOST_MAX = 256 };

/* ---- addresses ------------------------------------------------------------------------------ */

static bool refuse(char *error, const char *text, const char *why)
{
	snprintf(error, ADDRESS_ERROR_MAX, "%.200s: %s", text, why);
	return false;
}

static bool resolve_tcp(struct address *a, char *error)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	const char *colon = strrchr(a->text, ':'), *port = colon ? colon + 1 : a->text;
	int bracket = colon && a->text[0] == '[' && colon[-1] == ']', err;
	char host[HOST_MAX] = "127.0.0.1";
	struct addrinfo *found;
	uint64_t number;

	if (!num_parse_u64(port, strlen(port), &number) || number == 0 || number > UINT16_MAX)
		return refuse(error, a->text, "expected HOST:PORT, PORT or /PATH");
	if (colon && colon > a->text)
		snprintf(host, sizeof(host), "%.*s", (int)(colon - a->text) - 2 * bracket,
			 a->text + bracket);
	err = getaddrinfo(host, port, &hints, &found);
	if (err != 0)
		return refuse(error, a->text, gai_strerror(err));
	memcpy(&a->socket, found->ai_addr, found->ai_addrlen);
	a->len = found->ai_addrlen;
	freeaddrinfo(found);
	return true;
}

bool address_resolve(struct address *a, const char *text, char error[ADDRESS_ERROR_MAX])
{
	struct sockaddr_un *local = (struct sockaddr_un *)&a->socket;

	if (text[0] != '/' && strchr(text, '@'))
		return refuse(error, "an address has a password",
			      "remove it; the application's own AUTH goes to both servers");
	if (strncmp(text, "rediss://", strlen("rediss://")) == 0)
		return refuse(error, text, "TLS is not supported");
	if (strncmp(text, "redis://", strlen("redis://")) == 0)
		text += strlen("redis://");
	*a = (struct address){ .text = text, .len = sizeof(*local) };
	if (text[0] != '/')
		return resolve_tcp(a, error);
	if (strlen(text) >= sizeof(local->sun_path))
		return refuse(error, text, "the path is too long for a socket");
	local->sun_family = AF_UNIX;
	memcpy(local->sun_path, text, strlen(text));
	return true;
}

int address_connect(struct address *a, char error[ADDRESS_ERROR_MAX])
{
	bool is_local = a->socket.ss_family == AF_UNIX;
	const char *host = a->text[0] == ':' ? "127.0.0.1" : "127.0.0.1:";
	char text[2 * HOST_MAX];
	int fd;

	if (is_local || strchr(a->text, ':') > a->text)
		host = "";
	snprintf(text, sizeof(text), "%s%s", host, a->text);
	fd = client_connect(text, error, ADDRESS_ERROR_MAX);
	if (fd >= 0 && !is_local) {
		socklen_t len = sizeof(a->socket);

		if (getpeername(fd, (struct sockaddr *)&a->socket, &len) == 0)
			a->len = len;
	}
	return fd;
}

/* ---- sockets -------------------------------------------------------------------------------- */

static void on_readable(struct ev_loop *loop, ev_io *watcher, int events)
{
	static char bytes[WIRE_READ_BYTES];
	struct wire *w = watcher->data;
	ssize_t n = recv(w->fd, bytes, sizeof(bytes), 0);

	(void)events;
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n < 0)
		w->error = errno;
	if (n <= 0)
		ev_io_stop(loop, watcher);
	w->on_input(w->owner, bytes, n > 0 ? (size_t)n : 0);
}

static void on_writable(struct ev_loop *loop, ev_io *watcher, int events)
{
	struct wire *w = watcher->data;

	(void)loop;
	(void)events;
	wire_flush(w);
	if (wire_backlog(w) == 0 && w->on_drained)
		w->on_drained(w->owner);
}

void wire_open(struct wire *w, int fd)
{
	const int on = 1;

	(void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	(void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	w->fd = fd;
	w->error = 0;
	ev_io_init(&w->reader, on_readable, fd, EV_READ);
	ev_io_init(&w->writer, on_writable, fd, EV_WRITE);
	w->reader.data = w->writer.data = w;
	ev_io_start(EV_DEFAULT, &w->reader);
}

int wire_connect(struct wire *w, const struct address *to)
{
	int fd = socket(to->socket.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), err;

	if (fd < 0)
		return -errno;
	if (connect(fd, (const struct sockaddr *)&to->socket, to->len) == 0 ||
	    errno == EINPROGRESS) {
		wire_open(w, fd);
		return 0;
	}
	err = -errno;
	close(fd);
	return err;
}

int wire_detach(struct wire *w)
{
	const int fd = w->fd;

	ev_io_stop(EV_DEFAULT, &w->reader);
	ev_io_stop(EV_DEFAULT, &w->writer);
	w->fd = -1;
	w->sent = 0;
	buf_free(&w->out);
	return fd;
}

void wire_close(struct wire *w)
{
	if (w->fd >= 0)
		close(wire_detach(w));
}

void wire_flush(struct wire *w)
{
	if (w->error == 0 && wire_backlog(w) > 0) {
		ssize_t n = send(w->fd, w->out.data + w->sent, wire_backlog(w), MSG_NOSIGNAL);

		if (n >= 0)
			w->sent += (size_t)n;
		else if (errno != EAGAIN && errno != EINTR)
			w->error = errno;
	}
	if (w->error != 0)
		w->sent = w->out.len;
	if (w->sent > w->out.len / 2) {
		buf_consume(&w->out, w->sent);
		w->sent = 0;
	}
	if (w->out.len > 0) {
		ev_io_start(EV_DEFAULT, &w->writer);
		return;
	}
	ev_io_stop(EV_DEFAULT, &w->writer);
	buf_trim(&w->out, IDLE_BUFFER_MAX);
}

void wire_set_reading(struct wire *w, bool is_reading)
{
	if (is_reading)
		ev_io_start(EV_DEFAULT, &w->reader);
	else
		ev_io_stop(EV_DEFAULT, &w->reader);
}
