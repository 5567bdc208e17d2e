#include "bulkhead/tls/stream.h"

#include <poll.h>
#include <stdio.h>

#include "bulkhead/base/clock.h"

int tls_stream_poll(const struct tls_session *session, int fd, short events, int timeout_ms)
{
	struct pollfd watched = { .fd = fd, .events = events };

	if ((events & POLLIN) && session && tls_has_input(session))
		return POLLIN;
	return poll(&watched, 1, timeout_ms) < 0 ? -1 : watched.revents;
}

struct tls_session *tls_stream_connect(struct tls_context *context, int fd, const char *host,
				       int timeout_ms, char *error, size_t error_size)
{
	struct tls_session *session = tls_session_connect(context, fd, host);
	uint64_t deadline_ms = clock_mono_ms() + (uint64_t)timeout_ms;
	enum tls_status status;

	while ((status = tls_handshake(session)) != TLS_DONE) {
		int64_t left_ms = (int64_t)(deadline_ms - clock_mono_ms());

		if (status == TLS_FAILED || left_ms <= 0) {
			snprintf(error, error_size, "TLS handshake %s%s",
				 status == TLS_FAILED ? "failed: "
						      : "timed out; is this a TLS port?",
				 tls_error(session));
			tls_session_destroy(session);
			return NULL;
		}
		(void)tls_stream_poll(NULL, fd, status == TLS_WANT_READ ? POLLIN : POLLOUT,
				      (int)left_ms);
	}
	return session;
}
