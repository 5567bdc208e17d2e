/* Measures the proxies' load, tells them the policy's decisions, and forwards the connections that
 * they move (ADR 118). Supervisor only; nothing blocks. */
#ifndef BULKHEAD_JOBS_BALANCE_BALANCER_H
#define BULKHEAD_JOBS_BALANCE_BALANCER_H

#include "supervisor.h"

/* Call on every tick. */
void balancer_tick(struct supervisor *sup, uint32_t elapsed_ms);

/* Call when a proxy has become ready. */
void balancer_greet(struct slot *proxy);

/* Forwards CONTROL_TRANSFER, or drops it if the target cannot take it now. */
void balancer_on_transfer(struct slot *proxy, const struct control_message *msg);

#endif
