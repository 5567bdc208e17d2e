/* maxmemory-clients: closes the clients with the largest buffers when all buffers together are too
 * large. */
#ifndef BULKHEAD_PROXY_CLIENT_CLIENT_EVICTION_H
#define BULKHEAD_PROXY_CLIENT_CLIENT_EVICTION_H

struct client;

/* Measures this proxy's clients and evicts while the limit is exceeded. From the timer. */
void client_eviction_cron(void);
/* Once a turn: closes clients whose buffers have just pushed the node over node-memory. */
void client_eviction_step(void);
/* Closes a client that is marked CLIENT_OVERFLOWED. */
void client_evict_overflowed(struct client *c);

#endif
