/* REPLICAOF, and what follows from it in a proxy (ADR 47). */
#ifndef BULKHEAD_PROXY_COMMANDS_REPLICAOF_COMMANDS_H
#define BULKHEAD_PROXY_COMMANDS_REPLICAOF_COMMANDS_H

struct buf;

/* After the settings have changed: ends the waiting of clients that would write. */
void replicaof_unblock_writers(void);

/* The reply to ROLE, if replicaof is set. */
void replicaof_write_role(struct buf *out);

#endif
