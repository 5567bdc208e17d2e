/* Keeps a dead or faulty process from holding up operations over several shards. */
#ifndef BULKHEAD_SUPERVISOR_CROSSSHARD_CROSSSHARD_LOCAL_H
#define BULKHEAD_SUPERVISOR_CROSSSHARD_CROSSSHARD_LOCAL_H

#include "supervisor.h"

/* ---- proxydeath.c: What a proxy leaves behind when it dies: PROTOCOLS 3, "proxy death". ---- */

/* A proxy that had GO was reaped: tells every live worker. */
void proxydeath_begin(struct slot *proxy);

/* PROXY_DEAD_ACK and RING_DRAINED from a worker. */
void proxydeath_take_answer(struct slot *worker, const struct control_message *msg);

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

/* ---- tickets.c ---- */
/* The limit on tickets (ipc/proxypage.h): a proxy that was taken over must not use up what the
 * others need. */

/* At the start, before any role runs. The pages are new, or their proxies dead. */
void tickets_open(struct supervisor *sup);

/* Once per tick: raises the limit, and ends proxies that have gone beyond it. */
void tickets_tick(const struct node *node);

/* The proxy in `slot` is dead and its page has no writer: a ticket that is none is replaced. */
void tickets_repair(struct supervisor *sup, uint32_t slot);

#endif
