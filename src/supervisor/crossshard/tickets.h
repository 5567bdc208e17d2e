/* The limit on tickets (ipc/proxypage.h): a proxy that was taken over must not use up what the
 * others need. */
#ifndef BULKHEAD_SUPERVISOR_CROSSSHARD_TICKETS_H
#define BULKHEAD_SUPERVISOR_CROSSSHARD_TICKETS_H

#include <stdint.h>

struct node;
struct supervisor;

/* At the start, before any role runs. The pages are new, or their proxies dead. */
void tickets_open(struct supervisor *sup);

/* Once per tick: raises the limit, and ends proxies that have gone beyond it. */
void tickets_tick(const struct node *node);

/* The proxy in `slot` is dead and its page has no writer: a ticket that is none is replaced. */
void tickets_repair(struct supervisor *sup, uint32_t slot);

#endif
