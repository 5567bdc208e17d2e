/* REPLICAOF, and what follows from it in a proxy (ADR 47). */
#ifndef BULKHEAD_PROXY_COMMANDS_REPLICAOF_COMMANDS_H
#define BULKHEAD_PROXY_COMMANDS_REPLICAOF_COMMANDS_H

#include <stdbool.h>

struct buf;

/* After the settings have changed: ends the waiting of clients that would write. */
void replicaof_unblock_writers(void);

/* The reply to ROLE, if replicaof is set. */
void replicaof_write_role(struct buf *out);

struct client;
/* Answers the follower's REPLCONF SYNCED (ipc/follower.h). */
void replicaof_answer_synced(struct client *c, bool is_now);

#endif
