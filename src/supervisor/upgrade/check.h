/*
 * `bulkheadd ARGUMENTS --check-upgrade`: a newly installed supervisor checks its programs and the
 * configuration for the running one, and reports. Releases read each other's reports, so the
 * format is fixed; other lines are log messages.
 *
 *   bulkheadd 1.2.0, abi 18, layout 0123456789abcdef
 *   setting shards auto                                 one for each setting that needs a restart
 *   format 2                                            DATA_FORMAT
 */
#ifndef BULKHEAD_SUPERVISOR_UPGRADE_CHECK_H
#define BULKHEAD_SUPERVISOR_UPGRADE_CHECK_H

#include "bulkhead/base/buf.h"

#include "supervisor.h"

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

#endif
