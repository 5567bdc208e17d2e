/* The thread that runs the steps of TLS handshakes for the event loop (ADR 52). */
#ifndef BULKHEAD_PROXY_CLIENT_HANDSHAKER_H
#define BULKHEAD_PROXY_CLIENT_HANDSHAKER_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/tls/session.h"

enum { HANDSHAKER_STEPS_MAX = 1024 };

/* From handshaker_submit() until the callback, the step, its session and its socket belong to the
 * thread. */
struct handshake_step {
	struct tls_session *session;
	uint64_t deadline_ms; /* monotonic; a later step is skipped, with TLS_WANT_READ */
	enum tls_status status;
};

/* Before the sandbox. The event loop calls `on_done` for each step, in order. */
void handshaker_start(void (*on_done)(struct handshake_step *step));

/* At most HANDSHAKER_STEPS_MAX may be outstanding. True if the step waits behind another one. */
bool handshaker_submit(struct handshake_step *step);

#endif
