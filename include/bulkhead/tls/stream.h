/* A socket with or without TLS: `session` is NULL for a plain one. */
#ifndef BULKHEAD_TLS_STREAM_H
#define BULKHEAD_TLS_STREAM_H

#include <sys/socket.h>

#include "bulkhead/tls/session.h"

/* Neither blocks; results as for tls_read() and tls_write(). */
static inline ssize_t tls_stream_recv(struct tls_session *session, int fd, void *bytes, size_t len)
{
	return session ? tls_read(session, bytes, len) : recv(fd, bytes, len, MSG_DONTWAIT);
}

static inline ssize_t tls_stream_send(struct tls_session *session, int fd, const void *bytes,
				      size_t len)
{
	return session ? tls_write(session, bytes, len)
		       : send(fd, bytes, len, MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* The rest blocks, and is for programs without an event loop. */

/* poll(2) for one socket that also sees the session's buffered input. Returns the events, 0 after
 * the timeout (-1: none), or -1 with errno. */
int tls_stream_poll(const struct tls_session *session, int fd, short events, int timeout_ms);

/* Completes a client handshake on a connected socket; `host` as for tls_session_connect(). Returns
 * NULL with the cause in `error`. */
struct tls_session *tls_stream_connect(struct tls_context *context, int fd, const char *host,
				       int timeout_ms, char *error, size_t error_size);

#endif
