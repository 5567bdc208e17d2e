/* The socket under a mesh stream: TLS to a peer, or a Unix socket to a worker. */
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "gossip.h"

enum { READ_BYTES = 64 << 10, ITERATION_READ_BYTES = 4 * READ_BYTES };

struct connection *connection_add(struct gossip *g, enum connection_state state, int fd,
				  const char *address)
{
	struct connection *c = mem_calloc(1, sizeof(*c));
	c->state = state;
	c->fd = fd;
	c->opened_us = clock_mono_ns() / 1000;
	snprintf(c->address, sizeof(c->address), "%s", address);
	list_append(&g->connections, &c->link);
	return c;
}

void connection_close(struct gossip *g, struct connection *c, const char *cause)
{
	if (c->stream != NULL) {
		mesh_close(g->mesh, c->stream, cause);
		publish_closed(g); /* the peer's last writes have been fed */
	} else if (cause != NULL) {
		mesh_reject(g->mesh, c->address, cause);
	}
	tls_session_destroy(c->tls);
	if (c->fd >= 0)
		close(c->fd);
	list_remove(&c->link);
	mem_free(c);
}

static bool is_established(const struct connection *c)
{
	return c->state == CONNECTION_PEER || c->state == CONNECTION_WORKER;
}

struct pollfd connection_interest(const struct connection *c)
{
	bool reads = is_established(c) ? mesh_wants_input(c->stream) : !c->awaits_writable;
	short events = (short)((reads ? POLLIN : 0) | (c->awaits_writable ? POLLOUT : 0));
	/* Even with no events, poll(2) would keep reporting a hang-up. */
	return (struct pollfd){ .fd = events != 0 ? c->fd : -1, .events = events };
}

bool connection_has_input(const struct connection *c)
{
	return c->state == CONNECTION_PEER && mesh_wants_input(c->stream) && tls_has_input(c->tls);
}

void connection_pace(const struct gossip *g, struct connection *c)
{
	const uint64_t until_us =
		c->state == CONNECTION_PEER ? mesh_batches_until_us(g->mesh, c->stream) : 0;
	const int bytes = until_us != 0 ? MESH_BATCH_BYTES : 1;
	if ((until_us != 0) != (c->batches_until_us != 0))
		(void)setsockopt(c->fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof(bytes));
	c->batches_until_us = until_us;
}

/* Nothing overtakes bytes that the kernel has taken, and it takes megabytes. On a link that
 * suddenly slows down, a lease would wait for all of them. Bytes in flight do not count. */
static void limit_unsent_bytes(int fd)
{
	const int bytes = 128 << 10;
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof(bytes));
}

static void establish(struct gossip *g, struct connection *c)
{
	limit_unsent_bytes(c->fd);
	c->state = CONNECTION_PEER;
	membership_note_socket(g, c->fd);
	if (c->stream != NULL)
		mesh_connected(g->mesh, c->stream);
	else
		c->stream = mesh_accept(g->mesh, c->address);
	if (c->stream == NULL)
		connection_close(g, c, NULL);
}

static void advance_handshake(struct gossip *g, struct connection *c)
{
	if (c->tls == NULL) {
		char byte;
		ssize_t n = recv(c->fd, &byte, 1, MSG_PEEK);
		if (n == 0 || (n < 0 && errno == ECONNRESET)) {
			connection_close(g, c, NULL); /* a TCP health check */
			return;
		}
		c->tls = tls_session_accept(g->tls, c->fd);
	}
	enum tls_status status = tls_handshake(c->tls);
	c->awaits_writable = status == TLS_WANT_WRITE;
	if (status == TLS_DONE) {
		establish(g, c);
	} else if (status == TLS_FAILED) {
		char cause[MESH_ERROR_SIZE];
		snprintf(cause, sizeof(cause), "TLS handshake failed: %s", tls_error(c->tls));
		connection_close(g, c, cause);
	}
}

/* Why a read or write returned -1; NULL if it only has to be retried. */
static const char *failure(const struct connection *c)
{
	if (errno == EAGAIN || errno == EINTR)
		return NULL;
	return c->tls != NULL && errno == EPROTO ? tls_error(c->tls) : strerror(errno);
}

/* Returns why the connection has ended, or NULL. */
static const char *receive(struct connection *c)
{
	static uint8_t bytes[READ_BYTES];
	for (size_t total = 0; total < ITERATION_READ_BYTES && mesh_wants_input(c->stream);) {
		ssize_t n = c->tls != NULL ? tls_read(c->tls, bytes, sizeof(bytes))
					   : read(c->fd, bytes, sizeof(bytes));
		if (n <= 0)
			return n == 0 ? "connection closed by the peer" : failure(c);
		mesh_receive(c->stream, (struct slice){ bytes, (size_t)n });
		total += (size_t)n;
		if (n < READ_BYTES && !connection_has_input(c))
			break;
	}
	return NULL;
}

void connection_handle(struct gossip *g, struct connection *c, int revents)
{
	if (c->state == CONNECTION_HANDSHAKE) {
		advance_handshake(g, c);
		return;
	}
	if (revents & ~POLLIN)
		c->awaits_writable = false;
	const char *cause = revents & ~POLLOUT ? receive(c) : NULL;
	if (cause != NULL)
		connection_close(g, c, cause);
}

/* Returns why the connection has ended, or NULL. */
static const char *transmit(struct connection *c)
{
	for (struct slice out; (out = mesh_output(c->stream)).len > 0;) {
		ssize_t n = c->tls != NULL ? tls_write(c->tls, out.ptr, out.len)
					   : send(c->fd, out.ptr, out.len, MSG_NOSIGNAL);
		if (n < 0) {
			c->awaits_writable = true;
			return failure(c);
		}
		mesh_sent(c->stream, (uint64_t)n);
	}
	return NULL;
}

bool connection_flush(struct gossip *g, struct connection *c)
{
	if (c->stream == NULL)
		return true;
	bool is_finished = mesh_is_finished(c->stream);
	/* A restart is the only way to get a new socket. */
	if (is_finished && c->state == CONNECTION_WORKER)
		fatal(EX_PROTOCOL, "malformed message from worker %u", c->shard);
	const char *cause = is_established(c) && !c->awaits_writable ? transmit(c) : NULL;
	if (cause == NULL && !is_finished)
		return true;
	/* The peer may have sent its reason before it closed the connection. */
	const char *reason = cause != NULL ? receive(c) : NULL;
	connection_close(g, c, reason != NULL ? reason : cause);
	return false;
}
