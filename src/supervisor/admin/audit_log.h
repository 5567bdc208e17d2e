/* Writes the audit log (ADR 154). Without audit-log, all functions do nothing. Only the first
 * blocks. */
#ifndef BULKHEAD_SUPERVISOR_ADMIN_AUDIT_LOG_H
#define BULKHEAD_SUPERVISOR_ADMIN_AUDIT_LOG_H

#include "bulkhead/ipc/audit.h"

#include "supervisor.h"

/* At start, in the data directory. A file that cannot be opened is reported by health. */
void audit_log_open(const struct supervisor *sup);

/* Records an event of this process, with the present time. */
void audit_log_add(struct audit_event *event);

/* Takes CONTROL_AUDIT. */
void audit_log_take(struct slot *proxy, const struct control_message *msg);

/* With each tick, and after disk_stop(): writes what has waited. */
void audit_log_flush(void);

/* Returns why events do not reach the file, or NULL. */
const char *audit_log_failure(void);

#endif
