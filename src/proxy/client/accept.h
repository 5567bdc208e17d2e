/* Listeners and connection limits. */
#ifndef BULKHEAD_PROXY_CLIENT_ACCEPT_H
#define BULKHEAD_PROXY_CLIENT_ACCEPT_H

#include "proxy.h"

/* `inherited` of the open descriptors are connections. */
void accept_start(uint32_t inherited);
void accept_stop(void);
/* Makes a client of the connection, or closes it with an error: maxclients, protected-mode. */
void accept_admit(const struct accepted *connection);
/* Serves the socket, which comes from the supervisor, as a client with all permissions. */
void accept_loader(int fd);

#endif
