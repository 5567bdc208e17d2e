/* Starts a pause, and tells when the requests that were admitted before it have run. CLIENT PAUSE
 * replies only then, so that no write follows its reply. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_DRAIN_H
#define BULKHEAD_PROXY_ROUTING_DRAIN_H

#include "control/relay.h"

/* Answers RELAY_PAUSE: with nothing once this proxy's earlier requests have run. */
void drain_answer(unsigned from, const uint8_t *question, size_t len, struct buf *out);
/* The asking proxy's side, for relay_ask_until(). */
bool drain_is_complete(const struct relay_result *r);

#endif
