/* Writes the audit log (ADR 154). Without audit-log, all functions do nothing. Only opening
 * and closing block, each for a limited time. */
#ifndef BULKHEAD_SUPERVISOR_ADMIN_AUDIT_LOG_H
#define BULKHEAD_SUPERVISOR_ADMIN_AUDIT_LOG_H

#include "bulkhead/supervisor/admin.h"

#include "supervisor.h"

/* At start, in the data directory. A file that cannot be opened is reported by health. */
void audit_log_open(const struct supervisor *sup);

/* Takes CONTROL_AUDIT. */
void audit_log_take(struct slot *sender, const struct control_message *msg);

/* With each tick: writes what has waited. */
void audit_log_flush(const struct node *node);

/* Writes the rest, before the process exits or executes its successor. May leave child processes
 * behind, which must not be killed. */
void audit_log_close(void);

/* Returns the pid of the child that is writing, or 0. */
pid_t audit_log_writer(void);

void audit_log_check_health(const struct node *node, struct health *h);

#endif
