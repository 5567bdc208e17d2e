# supervisor: bulkheadd. It must never link what can parse data from a network, OpenSSL or Lua.
# Everything but main() is an archive, so that tests can link it.
noinst_LIBRARIES += src/supervisor/libsupervisor.a
SUPERVISOR_LIBS = src/supervisor/libsupervisor.a src/info/libinfo.a src/metrics/libmetrics.a \
	src/log/liblog.a src/mesh/libmesh.a $(COMMAND_LIBS) $(EV_LIBS)
SUPERVISOR_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/supervisor
src_supervisor_libsupervisor_a_SOURCES = \
	src/supervisor/admin/admin.c \
	src/supervisor/admin/admin.h \
	src/supervisor/admin/admin_commands.c \
	src/supervisor/admin/age.c \
	src/supervisor/admin/age.h \
	src/supervisor/admin/shard_figures.c \
	src/supervisor/admin/shard_figures.h \
	src/supervisor/admin/slot_report.c \
	src/supervisor/admin/slot_report.h \
	src/supervisor/admin/status.c \
	src/supervisor/admin/status.h \
	src/supervisor/config/certificates.c \
	src/supervisor/config/certificates.h \
	src/supervisor/config/config_files.c \
	src/supervisor/config/config_files.h \
	src/supervisor/config/config_merge.c \
	src/supervisor/config/config_merge.h \
	src/supervisor/config/options.c \
	src/supervisor/config/options.h \
	src/supervisor/config/overrides.c \
	src/supervisor/config/overrides.h \
	src/supervisor/config/settings_sync.c \
	src/supervisor/config/settings_sync.h \
	src/supervisor/config/users.c \
	src/supervisor/config/users.h \
	src/supervisor/config/users_change.c \
	src/supervisor/control/channel.c \
	src/supervisor/control/channel.h \
	src/supervisor/control/handshake.c \
	src/supervisor/control/handshake.h \
	src/supervisor/control/messages.c \
	src/supervisor/control/messages.h \
	src/supervisor/crossshard/fencedeath.c \
	src/supervisor/crossshard/fencedeath.h \
	src/supervisor/crossshard/proxydeath.c \
	src/supervisor/crossshard/proxydeath.h \
	src/supervisor/crossshard/publication.c \
	src/supervisor/crossshard/publication.h \
	src/supervisor/crossshard/tickets.c \
	src/supervisor/crossshard/tickets.h \
	src/supervisor/datadir.c \
	src/supervisor/datadir.h \
	src/supervisor/disk/disk.c \
	src/supervisor/disk/disk.h \
	src/supervisor/disk/state_file.c \
	src/supervisor/disk/state_file.h \
	src/supervisor/gossip/cluster_command.c \
	src/supervisor/gossip/cluster_command.h \
	src/supervisor/gossip/cluster_secret.c \
	src/supervisor/gossip/cluster_secret.h \
	src/supervisor/gossip/cluster_status.c \
	src/supervisor/gossip/cluster_status.h \
	src/supervisor/gossip/gossip.c \
	src/supervisor/gossip/gossip.h \
	src/supervisor/gossip/member_file.c \
	src/supervisor/gossip/member_file.h \
	src/supervisor/health/conditions.def \
	src/supervisor/health/health.c \
	src/supervisor/health/health.h \
	src/supervisor/health/wal_watch.c \
	src/supervisor/health/wal_watch.h \
	src/supervisor/jobs/archiver.c \
	src/supervisor/jobs/archiver.h \
	src/supervisor/jobs/escrow.c \
	src/supervisor/jobs/escrow.h \
	src/supervisor/jobs/exports.c \
	src/supervisor/jobs/exports.h \
	src/supervisor/jobs/follower.c \
	src/supervisor/jobs/follower.h \
	src/supervisor/jobs/follower_file.c \
	src/supervisor/jobs/follower_file.h \
	src/supervisor/jobs/loader.c \
	src/supervisor/jobs/loader.h \
	src/supervisor/jobs/loader_wal.c \
	src/supervisor/jobs/loader_wal.h \
	src/supervisor/jobs/migrators.c \
	src/supervisor/jobs/migrators.h \
	src/supervisor/jobs/monitor.c \
	src/supervisor/jobs/monitor.h \
	src/supervisor/jobs/snapshot_files.c \
	src/supervisor/jobs/snapshot_files.h \
	src/supervisor/jobs/snapshots.c \
	src/supervisor/jobs/snapshots.h \
	src/supervisor/listeners.c \
	src/supervisor/listeners.h \
	src/supervisor/logfile.c \
	src/supervisor/logfile.h \
	src/supervisor/metrics/exposition.c \
	src/supervisor/metrics/exposition.h \
	src/supervisor/metrics/hotkeys.c \
	src/supervisor/metrics/hotkeys.h \
	src/supervisor/node.c \
	src/supervisor/node.h \
	src/supervisor/process/child.c \
	src/supervisor/process/child.h \
	src/supervisor/process/crashes.c \
	src/supervisor/process/crashes.h \
	src/supervisor/process/deaths.c \
	src/supervisor/process/deaths.h \
	src/supervisor/process/early_exit.c \
	src/supervisor/process/early_exit.h \
	src/supervisor/process/handover.c \
	src/supervisor/process/handover.h \
	src/supervisor/process/heartbeat.c \
	src/supervisor/process/heartbeat.h \
	src/supervisor/process/policy.c \
	src/supervisor/process/policy.h \
	src/supervisor/process/probe.c \
	src/supervisor/process/probe.h \
	src/supervisor/process/proc.c \
	src/supervisor/process/proc.h \
	src/supervisor/process/restart.c \
	src/supervisor/process/restart.h \
	src/supervisor/process/roles.c \
	src/supervisor/process/roles.h \
	src/supervisor/process/spawn.c \
	src/supervisor/process/spawn.h \
	src/supervisor/process/ulimits.c \
	src/supervisor/process/ulimits.h \
	src/supervisor/shm/clock.c \
	src/supervisor/shm/clock.h \
	src/supervisor/shm/memory.c \
	src/supervisor/shm/memory.h \
	src/supervisor/shm/nodepage.c \
	src/supervisor/shm/nodepage.h \
	src/supervisor/shm/segments.c \
	src/supervisor/shm/segments.h \
	src/supervisor/supervisor.h \
	src/supervisor/systemd/fdstore.c \
	src/supervisor/systemd/fdstore.h \
	src/supervisor/systemd/hold.c \
	src/supervisor/systemd/hold.h \
	src/supervisor/systemd/notify.c \
	src/supervisor/systemd/notify.h \
	src/supervisor/systemd/unit.c \
	src/supervisor/systemd/unit.h \
	src/supervisor/unixsocket.c \
	src/supervisor/unixsocket.h \
	src/supervisor/upgrade/check.c \
	src/supervisor/upgrade/check.h \
	src/supervisor/upgrade/inherit.c \
	src/supervisor/upgrade/inherit.h \
	src/supervisor/upgrade/upgrade.c \
	src/supervisor/upgrade/upgrade.h \
	src/supervisor/wal/logfiles.c \
	src/supervisor/wal/logfiles.h \
	src/supervisor/wal/logswitch.c \
	src/supervisor/wal/logswitch.h
# Where an installed supervisor finds the programs of the roles.
src_supervisor_libsupervisor_a_CPPFLAGS = $(SUPERVISOR_CPPFLAGS) -DPKGLIBEXECDIR='"$(pkglibexecdir)"' \
	-DBINDIR='"$(bindir)"'

sbin_PROGRAMS += src/bulkheadd
src_bulkheadd_SOURCES = src/supervisor/main.c
src_bulkheadd_CPPFLAGS = $(SUPERVISOR_CPPFLAGS)
src_bulkheadd_LDADD = $(SUPERVISOR_LIBS)
