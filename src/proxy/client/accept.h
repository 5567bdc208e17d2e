/* Accepting connections, and the limits on them. */
#ifndef BULKHEAD_PROXY_CLIENT_ACCEPT_H
#define BULKHEAD_PROXY_CLIENT_ACCEPT_H

#include "proxy.h"

/* `inherited` of the open descriptors are connections. */
void accept_start(uint32_t inherited);
/* Accepts waiting connections; `port` is -1 for a Unix socket. Returns false if the rest must wait.
 * Without descriptors it turns clients away, unless it has a substitute: another able proxy. */
bool accept_some(int listener, int port, bool has_substitute);
bool accept_takes_tls(int port);
/* Returns how many more clients the open file limit allows. */
uint64_t accept_room(void);
/* Returns true if one more client fits. Frees the descriptors of clients that have hung up and of
 * lingering sockets, as necessary. */
bool accept_has_descriptor(void);
/* Makes a client of the connection, or closes it with an error: maxclients, protected-mode. */
void accept_admit(const struct accepted *connection);
/* Serves the socket, which comes from the supervisor, as a client with all permissions. */
void accept_loader(int fd);

/* The proxy holds so many more descriptors of its own than before, or fewer. */
void accept_reserve_descriptors(int more);
/* Before the first bytes of a connection are read. If a member's primary-port has relayed it,
 * replaces `peer` with the address of the client. */
void accept_take_origin(int fd, char *peer, size_t peer_size);

#endif
