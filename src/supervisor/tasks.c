/* The table of tasks. bulkhead/supervisor/task.h describes the columns. */
#include "tasks.h"

#include "bulkhead/config/changes.h"
#include "bulkhead/config/members.h"
#include "bulkhead/jobs/archiver.h"
#include "bulkhead/jobs/clients.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/jobs/imports.h"
#include "bulkhead/jobs/saves.h"
#include "bulkhead/jobs/wal.h"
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
	{ .tick = balancer_tick },
	{ .open = unsent_files_open,
	  .tick = unsent_files_tick,
	  .check_health = unsent_files_check_health,
	  .needs_gossip = true },
	{ .tick = import_lease_review, .needs_gossip = true },
	{ .tick = registers_tick, .needs_gossip = true },
	{ .open = exports_open },
	{ .tick = follower_file_tick },
	{ .tick = follower_tick, .check_health = follower_check_health },
	{ .tick = logfiles_tick },
	{ .tick = damaged_tick },
	{ .tick = logswitch_turn },
	{ .open = escrow_open, .tick = escrow_tick, .check_health = escrow_check_health },
	{ .open = snapshots_open, .tick = snapshots_tick, .check_health = snapshots_check_health },
	{ .open = loader_open, .tick = loader_tick, .on_exit = loader_close },
	{ .open = archiver_open, .tick = archiver_tick, .check_health = archiver_check_health },
	{ .check_health = relay_check_health },
	{ .open = services_open, .tick = services_tick, .on_exit = services_exit },
	{ .tick = state_files_retry },
};
const size_t task_count = sizeof(task_rows) / sizeof(task_rows[0]);
