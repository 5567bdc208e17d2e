/* What a proxy leaves behind when it dies: PROTOCOLS 3, "proxy death". */
#ifndef BULKHEAD_SUPERVISOR_CROSSSHARD_PROXYDEATH_H
#define BULKHEAD_SUPERVISOR_CROSSSHARD_PROXYDEATH_H

#include "supervisor.h"

/* A proxy that had GO was reaped: tells every live worker. */
void proxydeath_begin(struct slot *proxy);

/* PROXY_DEAD_ACK and RING_DRAINED from a worker. */
void proxydeath_acknowledged(struct slot *worker, const struct control_proxy_dead *msg);
void proxydeath_drained(struct slot *worker, const struct control_proxy_dead *msg);

/* A worker was reaped: nobody waits for its acknowledgement any more. Its successor gets the
 * dead rings with its segments. */
void proxydeath_worker_gone(struct slot *worker);

/* True while a live worker has not acknowledged the death of this slot's last generation. */
bool proxydeath_is_awaited(const struct slot *proxy);

/* For a shard without a worker: counts the rings of dead proxies to which it never attached as
 * drained. */
void proxydeath_discard_unattached(struct slot *worker);

/* The number for the slot's next process. Skips those whose request segment is still in use. */
uint32_t proxydeath_next_generation(const struct slot *proxy);

#endif
