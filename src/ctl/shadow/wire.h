/* Non-blocking sockets with buffered output. Only address_resolve() and address_connect() block. */
#ifndef BULKHEAD_CTL_SHADOW_WIRE_H
#define BULKHEAD_CTL_SHADOW_WIRE_H

#include <ev.h>
#include <stdbool.h>
#include <sys/socket.h>

#include "bulkhead/base/buf.h"

enum { ADDRESS_ERROR_MAX = 400, WIRE_READ_BYTES = 64 << 10 };

struct address {
	const char *text;
	struct sockaddr_storage socket;
	socklen_t len;
};

/* "HOST:PORT", "[ADDRESS]:PORT", "/PATH", or "PORT" on loopback. A redis:// prefix is allowed. */
bool address_resolve(struct address *a, const char *text, char error[ADDRESS_ERROR_MAX]);
/* Returns a blocking socket, or -1. If the host has several addresses, `a` becomes the one that
 * accepted. */
int address_connect(struct address *a, char error[ADDRESS_ERROR_MAX]);

struct wire {
	int fd; /* -1: closed */
	ev_io reader, writer;
	struct buf out;
	size_t sent; /* bytes of `out` */
	int error;   /* of a send; later output is discarded */
	void *owner;
	void (*on_input)(void *owner, char *bytes, size_t n); /* n == 0: the end; see `error` */
	void (*on_drained)(void *owner);                      /* may be NULL */
};

/* Set the callbacks first. They may close and free the wire. */
void wire_open(struct wire *w, int fd);
/* Starts to connect; output can be queued at once. Returns 0 or a negative errno. */
int wire_connect(struct wire *w, const struct address *to);
void wire_close(struct wire *w);
/* Like wire_close() for an open wire, but returns its socket, which becomes the caller's. */
int wire_detach(struct wire *w);

/* Sends as much of `out` as the socket takes, and the rest later. Runs no callback. */
void wire_flush(struct wire *w);
void wire_set_reading(struct wire *w, bool is_reading);

static inline size_t wire_backlog(const struct wire *w)
{
	return w->out.len - w->sent;
}

#endif
