/* Chooses the connections that the supervisor's order moves to another proxy (ADR 118). */
#ifndef BULKHEAD_PROXY_HANDOVER_SHED_H
#define BULKHEAD_PROXY_HANDOVER_SHED_H

#include "proxy.h"

/* Replaces the current order. */
void shed_begin(const struct balance_order *next);
/* Call in each iteration of the loop, just before replies are written. */
void shed_choose(void);
/* Call just after they have been written. */
void shed_step(void);
/* Call when proxy.is_stopping is set. Every client then runs here or at the target. */
void shed_stop(void);

#endif
