/* Messages from roles: who may send what, and who handles it. */
#ifndef BULKHEAD_SUPERVISOR_CONTROL_MESSAGES_H
#define BULKHEAD_SUPERVISOR_CONTROL_MESSAGES_H

#include "bulkhead/ipc/control.h"

/* Callbacks of a slot's channel; `arg` is the struct slot. */
void messages_handle(void *arg, struct control_message *msg);
void messages_broken(void *arg, const char *why);

#endif
