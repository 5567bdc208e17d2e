/* The table of tasks. bulkhead/supervisor/task.h describes the columns. */
#include "tasks.h"

#include "bulkhead/config/changes.h"
#include "bulkhead/config/members.h"
#include "bulkhead/report/report.h"
#include "bulkhead/supervisor/state_file.h"

#include "admin/audit_log.h"
#include "process/crashes.h"
#include "search/search.h"
#include "upgrade/upgrade.h"

const struct task task_rows[] = {
	{ .open = overrides_save, .check_health = overrides_check_health },
	{ .open = secret_files_check,
	  .tick = secret_files_tick,
	  .check_health = secret_files_check_health },
	{ .check_health = dropped_edits_check_health },
	{ .check_health = users_wait_check_health },
	{ .tick = watch_tick, .check_health = watch_check_health },
	{ .tick = colocate_hint_tick },
	{ .tick = restore_watch_tick,
	  .check_health = restore_watch_check_health,
	  .needs_gossip = true },
	{ .check_health = crashes_check_health },
	{ .check_health = upgrade_check_health },
	{ .check_health = audit_log_check_health },
	{ .check_health = search_check_health },
	{ .tick = state_files_retry },
};
const size_t task_count = sizeof(task_rows) / sizeof(task_rows[0]);
