/* A tunnel is a client's connection together with the connection to the primary that it gets. */
#ifndef BULKHEAD_LIBEXEC_RELAY_TUNNEL_H
#define BULKHEAD_LIBEXEC_RELAY_TUNNEL_H

#include "address.h"

/* Uses libev's default loop. `keepalive_s` is tcp-keepalive. */
void tunnels_init(unsigned limit, int keepalive_s);

/* Takes over an accepted socket. Beyond the limit the client gets an error. */
void tunnel_open(int fd, const union address *client);

/* Ends every tunnel. No watcher stays active once their replies have been delivered. */
void tunnels_end(void);

#endif
