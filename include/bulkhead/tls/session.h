/* One TLS connection on a connected stream socket, which stays the caller's.
 *
 * Call tls_handshake() until it is done; then tls_read() and tls_write() behave like recv(2) and
 * send(2). A read waits only for a readable socket and a write only for a writable one. The one
 * difference is tls_has_input(). No call blocks or raises SIGPIPE, whatever the socket's flags
 * are. The system calls on the socket are recvfrom and sendto without an address.
 */
#ifndef BULKHEAD_TLS_SESSION_H
#define BULKHEAD_TLS_SESSION_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "bulkhead/tls/context.h"

enum { TLS_WRITE_MAX = 64 << 10 }; /* most bytes that one tls_write() takes */

enum { TLS_FIRST_BYTE = 0x16 }; /* of every handshake; no RESP request starts with it */

enum tls_status { TLS_DONE, TLS_WANT_READ, TLS_WANT_WRITE, TLS_FAILED };

struct buf;
struct tls_session;

/* The accepting end. Does no I/O. */
struct tls_session *tls_session_accept(struct tls_context *context, int fd);

/* The connecting end. The server's certificate must be issued for `host`, a name (also sent as
 * SNI) or an IP address; NULL accepts any certificate from a trusted CA. Does no I/O. */
struct tls_session *tls_session_connect(struct tls_context *context, int fd, const char *host);

/* Sends close_notify if the socket takes it, so call this before close(2). NULL is allowed. */
void tls_session_destroy(struct tls_session *session);

/* Advances the handshake, at a cost of up to a few milliseconds. In TLS 1.3 the connecting end
 * finishes first, so it learns from its first tls_read() that its certificate was refused. */
enum tls_status tls_handshake(struct tls_session *session);

/* Returns the bytes read, 0 at the end of the stream, or -1 with errno: EAGAIN, EPROTO for a TLS
 * failure, or the socket's error. An end without close_notify counts as an ordinary end, so the
 * protocol above must frame its messages. As on a socket, input outlasts a failed write. */
ssize_t tls_read(struct tls_session *session, void *bytes, size_t len);

/* True if input is buffered in the session, where poll(2) cannot see it: call tls_read() without
 * waiting. This can happen after the handshake and after a tls_read() that returned bytes. As on a
 * socket, the end of the stream and a failure stay readable. */
bool tls_has_input(const struct tls_session *session);

/* True if the next tls_read() would report the end or a failure. May buffer input. */
bool tls_has_ended(struct tls_session *session);

/* Returns the bytes taken or -1, with errno as for tls_read(). Once all bytes have been taken they
 * are in the kernel; there is nothing to flush. After a short write or EAGAIN the next call must
 * continue with the first byte not taken; its address and length may differ. That byte may be
 * encrypted already: if it has changed, the session fails. */
ssize_t tls_write(struct tls_session *session, const void *bytes, size_t len);

/* Ends the session without I/O. Replaces `bytes`, the output that tls_write() has yet to take, by
 * all that the socket must still be sent, including close_notify; by nothing after a failure. */
void tls_seal(struct tls_session *session, struct buf *bytes);

/* Why the session failed, in printable ASCII; "" if it has not. Valid until it is destroyed. */
const char *tls_error(const struct tls_session *session);

/* Copies the common name of the other end's verified certificate. False if there is not exactly
 * one, or if it contains a NUL or does not fit. */
bool tls_peer_name(const struct tls_session *session, char *name, size_t size);

bool tls_is_resumed(const struct tls_session *session);

#endif
