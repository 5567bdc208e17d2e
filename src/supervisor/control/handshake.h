/* From HELLO to READY. */
#ifndef BULKHEAD_SUPERVISOR_CONTROL_HANDSHAKE_H
#define BULKHEAD_SUPERVISOR_CONTROL_HANDSHAKE_H

#include "supervisor.h"

/* Judges a HELLO message and feeds the policy. */
void handshake_hello(struct slot *slot, const struct control_message *msg);

/* The policy's SLOT_DO_GREET: hands the new process its segments and GO, as soon as that is
 * allowed. */
void handshake_greet(struct slot *slot);

/* Looks again at proxies whose GO waits for workers; call when an acknowledgement or a drained
 * ring came in or a worker died. */
void handshake_retry(const struct node *node);

/* READY: the slot is up. */
void handshake_ready(struct slot *slot, const struct control_ready *ready);

/* Tells a proxy the state of every shard. */
void handshake_send_shard_states(struct slot *proxy);

#endif
