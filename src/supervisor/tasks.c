/* The tables of tasks and services. supervisor/task.h and service.h describe the columns. */

#include "bulkhead/config/changes.h"
#include "bulkhead/config/members.h"
#include "bulkhead/ipc/monitor.h"
#include "bulkhead/ipc/relay.h"
#include "bulkhead/ipc/spans.h"
#include "bulkhead/jobs/archiver.h"
#include "bulkhead/jobs/clients.h"
#include "bulkhead/jobs/cluster.h"
#include "bulkhead/jobs/imports.h"
#include "bulkhead/jobs/saves.h"
#include "bulkhead/jobs/wal.h"
#include "bulkhead/report/report.h"
#include "bulkhead/supervisor/cgroup.h"
#include "bulkhead/supervisor/disk.h"
#include "bulkhead/supervisor/notify.h"
#include "bulkhead/supervisor/state_file.h"

#include "admin/admin-local.h"
#include "control/control-local.h"
#include "crossshard/publication.h"
#include "crossshard/crossshard-local.h"
#include "process/process-local.h"
#include "search/search-local.h"
#include "shm/shm-local.h"
#include "upgrade/upgrade-local.h"

static void follow_cgroup(const struct node *node)
{
	(void)node;
	if (cgroup_tick())
		settings_sync_follow_machine();
}

const struct task task_rows[] = {
	/* Measurements come first, so that the other tasks see fresh ones. */
	{ .tick = roles_assert_slots },
	{ .tick = clock_log_step },
	{ .tick = follow_cgroup },
	{ .tick = memory_measure },
	{ .tick = heartbeat_tick },
	{ .tick = watch_tick, .check_health = watch_check_health },
	{ .tick = colocate_hint_tick },

	/* The roles. */
	{ .tick = publication_tick },
	{ .tick = tickets_tick },
	{ .tick = handshake_retry },
	{ .tick = gossip_reconcile },
	{ .tick = search_reconcile, .check_health = search_check_health },
	{ .check_health = crashes_check_health },
	{ .check_health = upgrade_check_health },

	/* Files. */
	{ .tick = disk_tick },
	{ .tick = audit_log_flush, .check_health = audit_log_check_health },
	{ .tick = state_files_retry },
	{ .tick = logfile_tick },

	/* Settings and users. */
	{ .open = overrides_save, .check_health = overrides_check_health },
	{ .open = secret_files_check,
	  .tick = secret_files_tick,
	  .check_health = secret_files_check_health },
	{ .tick = renewal_tick, .check_health = renewal_check_health },
	{ .tick = settings_sync_tick, .check_health = users_wait_check_health },
	{ .check_health = dropped_edits_check_health },
	{ .tick = upgrade_adopt_local_users, .needs_gossip = true },
	{ .tick = profile_tick, .needs_gossip = true },

	/* Jobs. */
	{ .tick = cluster_command_tick },
	{ .tick = restore_watch_tick,
	  .check_health = restore_watch_check_health,
	  .needs_gossip = true },
	{ .tick = balancer_tick },
	{ .open = trainers_follow_users, .tick = trainers_follow_users },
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

	/* These act on what all the others have done. */
	{ .tick = shutdown_tick },
	{ .tick = operations_review },
	{ .tick = node_tick },
	{ .tick = notify_retry },
	{ .tick = status_draw_progress },
};
const size_t task_count = sizeof(task_rows) / sizeof(task_rows[0]);

const struct service_row service_rows[SERVICES] = {
#define SERVICE(id, name, program, link, memory, limit_ms, backoff_max_ms, calls) \
	{ name, program, link, memory, limit_ms, backoff_max_ms, &(calls) },
#include "bulkhead/supervisor/services.def"
#undef SERVICE
};
