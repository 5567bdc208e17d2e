/* The control channels to the roles. */
#ifndef BULKHEAD_SUPERVISOR_CONTROL_CONTROL_LOCAL_H
#define BULKHEAD_SUPERVISOR_CONTROL_CONTROL_LOCAL_H

#include "bulkhead/ipc/control.h"

#include "supervisor.h"

/* ---- handshake.c: From HELLO to READY. ---- */

/* Judges a HELLO message and feeds the policy. */
void handshake_hello(struct slot *slot, const struct control_message *msg);

/* The policy's SLOT_DO_GREET: hands the new process its segments and GO, as soon as that is
 * allowed. */
void handshake_greet(struct slot *slot);

/* Looks again at proxies whose GO waits for workers; call when an acknowledgement or a drained
 * ring came in or a worker died. */
void handshake_retry(const struct node *node);

/* READY: the slot is up. */
void handshake_ready(struct slot *slot, const struct control_message *msg);

/* Tells a proxy the state of every shard. */
void handshake_send_shard_states(struct slot *proxy);

/* ---- messages.c: Messages from roles: who may send what, and who handles it. ---- */

/* Callbacks of a slot's channel; `arg` is the struct slot. */
void messages_handle(void *arg, struct control_message *msg);
void messages_broken(void *arg, const char *why);

#endif
