/* Replacing the programs of a running node. */
#ifndef BULKHEAD_SUPERVISOR_UPGRADE_UPGRADE_LOCAL_H
#define BULKHEAD_SUPERVISOR_UPGRADE_UPGRADE_LOCAL_H

#include "bulkhead/base/buf.h"

#include "supervisor.h"

struct admin_client;

/* ---- check.c ---- */
/*
 * `bulkheadd ARGUMENTS --check-upgrade`: a newly installed supervisor checks its programs and the
 * configuration for the running one, and reports. Releases read each other's reports, so the
 * format is fixed; other lines are log messages.
 *
 *   bulkheadd 1.2.0, abi 18, layout 0123456789abcdef
 *   setting shards auto                                 one for each setting that needs a restart
 *   format 2                                            DATA_FORMAT
 */

/* Decides which of the settings that need a restart may change. */
enum upgrade_scope { UPGRADE_KEEPS_SETTINGS, RESTART_KEEPS_MEMORY, RESTART_MAY_RECOVER };

/* New supervisor: prints the first line, and sends the log to standard output. */
void upgrade_check_begin(void);

/* New supervisor, with its configuration loaded: checks the programs and exits. */
_Noreturn void upgrade_check_finish(struct supervisor *sup);

/* Running supervisor: appends a line to `errors` for each setting in the report that differs from
 * the running one. */
void upgrade_check_settings(const struct supervisor *sup, const char *report,
			    enum upgrade_scope scope, struct buf *errors);

/* Running supervisor: returns false if the report's release has an older data format. */
bool upgrade_check_reads_data(const char *report);

/* ---- upgrade.c ---- */
/* `bulkheadctl upgrade`: replaces every role and the supervisor with the installed programs. */

/* Records how this process was started, and takes over the command that started it, if any. Once,
 * before the working directory or the environment changes. */
void upgrade_open(char *const *argv);

void upgrade_check_health(const struct node *node, struct health *h);

/* Until fatal() gets another hook, a failed start after an upgrade is retried, to keep the data. */
void upgrade_retry_on_failure(void);

/* Checks the disk, the installed programs and the configuration and, unless is_check_only, replaces
 * the supervisor. `kind` is UPGRADE, NODE_RESTART or RESTORE. Answers the client. */
void upgrade_begin(struct admin_client *client, enum operation kind, bool is_check_only);

/* Makes the stop that follows end with a new supervisor. For shutdown_restart(). */
void upgrade_after_stop(struct supervisor *sup);

/* Handles CONTROL_COLOCATE: restarts the node from its files, with its cluster's placement rule. */
void upgrade_adopt_rule(struct slot *gossip, const struct control_message *msg);
/* With each tick: restarts the node from its files, without replicated users, if it has joined a
 * cluster that has none. */
void upgrade_adopt_local_users(const struct node *node);

/* Before the workers are asked to stop. */
void upgrade_tell_workers(struct supervisor *sup);

/* Takes charge of the predecessor's exiting roles. Before any other child is started. */
void upgrade_adopt_children(struct supervisor *sup);

/* The node is to stop for good. If the workers are stopping already, the successor does that. */
void upgrade_cancel(struct supervisor *sup);

/* After the last role has stopped: executes the successor. Returns if there is no upgrade. */
void upgrade_exec(struct supervisor *sup);

/* New supervisor, when the node has become ready: answers the command. */
void upgrade_complete(struct supervisor *sup, bool is_degraded);

#endif
