#ifndef BULKHEAD_WORKER_REQUEST_PUBLISH_H
#define BULKHEAD_WORKER_REQUEST_PUBLISH_H

#include "worker.h"

/* Makes everything committed on this link visible and wakes its proxy. */
void serve_publish(struct worker *w, struct link *l);
/* Call before a request that may never end, so that earlier replies do not wait for it. The
 * cross-shard order can run it in the middle of another link's turn. */
void serve_publish_all(struct worker *w);
/* The same, and rings for the proxy if there is something that it was not rung for. */
void serve_announce(struct worker *w, struct link *l);
/* Wakes the proxies that have not been woken for replies already published. Publishes nothing, so a
 * long request can call it inside its transaction. */
void serve_ring_for_published(struct worker *w);

#endif
