/* WAIT and WAITAOF: counting the peers that have applied this node's writes up to some moment, or
 * have them on disk.
 *
 * WAIT is a barrier, so the connection's earlier writes are committed when it starts. It covers
 * other connections' earlier writes too; in return, writes need no bookkeeping in the proxy.
 *
 * Under a replication factor each partition has its own peers, so the proxy notes which partitions
 * a connection has written. The count is then the smallest for any one of them.
 *
 * Peers count only for writes that are in the primary's history. If a failover has lost one of the
 * connection's, the answer is an error (reply/written.h).
 */
#ifndef BULKHEAD_PROXY_ROUTING_PEER_WAIT_H
#define BULKHEAD_PROXY_ROUTING_PEER_WAIT_H

#include <stdbool.h>
#include <stdint.h>

struct client;
struct peer_wait;

/* Takes the doorbell of the gossip process. */
void peer_wait_attach(int bell);
void peer_wait_ring_gossip(void);

/* While one exists, the gossip process rings this proxy's doorbell for new acknowledgements. */
struct peer_wait *peer_wait_create(struct client *c, int64_t wanted, bool is_durable);
/* NULL is allowed. */
void peer_wait_destroy(struct peer_wait *w);

/* Always 0 on a standalone node. */
unsigned peer_wait_count(struct peer_wait *w);
int64_t peer_wait_wanted(const struct peer_wait *w);
bool peer_wait_is_over(struct peer_wait *w);
/* Returns the error that replaces the count if a write is lost, or NULL. The caller sends it. */
const char *peer_wait_error(struct peer_wait *w);

/* True if a wait exists and acknowledgements have changed since this last returned true. */
bool peer_wait_has_news(void);

#endif
