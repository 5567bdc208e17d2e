/* Help with the clients' connections and commands. */
#ifndef BULKHEAD_JOBS_CLIENTS_H
#define BULKHEAD_JOBS_CLIENTS_H

#include "bulkhead/supervisor/task.h"

/* ---- balance/balancer.c ---- */

/* Measures the proxies' load, tells them the policy's decisions, and forwards the connections that
 * they move (ADR 118). Supervisor only; nothing blocks. */

/* Call on every tick. */
void balancer_tick(const struct node *node);

/* Call when a proxy has become ready. */
void balancer_greet(const struct node *node, uint32_t proxy);

/* Forwards CONTROL_TRANSFER, or drops it if the target cannot take it now. */
void balancer_on_transfer(const struct node *node, const struct role_status *from,
			  const struct control_message *msg);

/* ---- migrators.c ---- */

/* Migrators: the processes by which proxies run MIGRATE (ADR 25). */

/* A proxy's request for one; the answer goes to its channel. */
void migrators_asked(const struct node *node, const struct role_status *from,
		     const struct control_message *msg);

/* ---- trainers.c ---- */

/* A worker's request for a trainer of compression dictionaries; the answer goes to its channel. */
void trainers_asked(const struct node *node, const struct role_status *from,
		    const struct control_message *msg);
/* Publishes clockpage.dictionary_audience if the users may have changed. */
void trainers_follow_users(const struct node *node);

/* ---- relay.c ---- */

/* Runs bulkhead-relay, which serves primary-port (ipc/relay.h, ADR 78). */

/* The relay is down or stalled. */
void relay_check_health(const struct node *node, struct health *h);

#endif
