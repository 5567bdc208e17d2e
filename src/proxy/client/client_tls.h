/* Connections on tls-port, from accept(2) to the end of their handshake. */
#ifndef BULKHEAD_PROXY_CLIENT_CLIENT_TLS_H
#define BULKHEAD_PROXY_CLIENT_CLIENT_TLS_H

#include <stdbool.h>
#include <stdint.h>

struct accepted;

/* Uses the bundle (base/credentials.h) for new connections. The first call must come before the
 * sandbox; without one, OpenSSL is never initialized. */
void client_tls_load(int bundle);

/* True if another handshake may begin; closes a stalled one if that makes room. All
 * handshakes together may use `descriptors`. */
bool client_tls_make_room(uint64_t descriptors);

/* Takes over the socket, and passes it to accept_admit() after a successful handshake. */
void client_tls_begin(const struct accepted *connection);

unsigned client_tls_handshakes(void);

/* Closes handshakes that have timed out. */
void client_tls_cron(void);

#endif
