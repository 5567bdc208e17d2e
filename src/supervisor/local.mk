# supervisor: bulkheadd. It must never link what can parse data from a network, OpenSSL or Lua.
# Everything but main() is an archive, so that tests can link it. src/config, src/jobs and src/report
# add their files to it, because they call the supervisor's base and are called by its top.
noinst_LIBRARIES += src/supervisor/libsupervisor.a
SUPERVISOR_LIBS = src/supervisor/libsupervisor.a src/info/libinfo.a src/feed/libfeed.a src/metrics/libmetrics.a \
	src/log/liblog.a src/mesh/libmesh.a $(COMMAND_LIBS) $(EV_LIBS)
SUPERVISOR_CPPFLAGS = $(AM_CPPFLAGS) -iquote $(top_srcdir)/src/supervisor \
	-iquote $(top_srcdir)/src/jobs -iquote $(top_srcdir)/src/report
src_supervisor_libsupervisor_a_SOURCES = \
	include/bulkhead/supervisor/admin.h \
	include/bulkhead/supervisor/cgroup.h \
	include/bulkhead/supervisor/channel.h \
	include/bulkhead/supervisor/colocation.h \
	include/bulkhead/supervisor/conditions.def \
	include/bulkhead/supervisor/disk.h \
	include/bulkhead/supervisor/fdstore.h \
	include/bulkhead/supervisor/inherit.h \
	include/bulkhead/supervisor/node.h \
	include/bulkhead/supervisor/notify.h \
	include/bulkhead/supervisor/operation.h \
	include/bulkhead/supervisor/operations.def \
	include/bulkhead/supervisor/proc.h \
	include/bulkhead/supervisor/roles.h \
	include/bulkhead/supervisor/service.h \
	include/bulkhead/supervisor/services.def \
	include/bulkhead/supervisor/shards.h \
	include/bulkhead/supervisor/state_file.h \
	include/bulkhead/supervisor/superseded.h \
	include/bulkhead/supervisor/task.h \
	include/bulkhead/supervisor/ulimits.h \
	src/supervisor/admin/admin.c \
	src/supervisor/admin/admin.h \
	src/supervisor/admin/admin_commands.c \
	src/supervisor/admin/admin_commands.h \
	src/supervisor/admin/audit_log.c \
	src/supervisor/admin/audit_log.h \
	src/supervisor/admin/cluster_command.c \
	src/supervisor/admin/cluster_command.h \
	src/supervisor/admin/member_commands.c \
	src/supervisor/admin/member_commands.h \
	src/supervisor/admin/member_requests.c \
	src/supervisor/admin/member_requests.h \
	src/supervisor/admin/operation_request.c \
	src/supervisor/admin/operation_request.h \
	src/supervisor/colocation.c \
	src/supervisor/control/channel.c \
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
	src/supervisor/databases.c \
	src/supervisor/databases.h \
	src/supervisor/datadir.c \
	src/supervisor/datadir.h \
	src/supervisor/disk/disk.c \
	src/supervisor/disk/state_file.c \
	src/supervisor/gossip/gossip.c \
	src/supervisor/hooks.c \
	src/supervisor/hooks.h \
	src/supervisor/listeners.c \
	src/supervisor/listeners.h \
	src/supervisor/logfile.c \
	src/supervisor/logfile.h \
	src/supervisor/lifecycle.c \
	src/supervisor/lifecycle.h \
	src/supervisor/process/cgroup.c \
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
	src/supervisor/process/kernel.c \
	src/supervisor/process/kernel.h \
	src/supervisor/process/launch.c \
	src/supervisor/process/launch.h \
	src/supervisor/process/policy.c \
	src/supervisor/process/policy.h \
	src/supervisor/process/probe.c \
	src/supervisor/process/probe.h \
	src/supervisor/process/proc.c \
	src/supervisor/process/programs.c \
	src/supervisor/process/programs.h \
	src/supervisor/process/restart.c \
	src/supervisor/process/restart.h \
	src/supervisor/process/roles.c \
	src/supervisor/process/roles.h \
	src/supervisor/process/service.c \
	src/supervisor/process/shard_loss.c \
	src/supervisor/process/shard_loss.h \
	src/supervisor/process/shard_switch.c \
	src/supervisor/process/shutdown.c \
	src/supervisor/process/shutdown.h \
	src/supervisor/process/spawn.c \
	src/supervisor/process/spawn.h \
	src/supervisor/process/ulimits.c \
	src/supervisor/search/saved.c \
	src/supervisor/search/saved.h \
	src/supervisor/search/search.c \
	src/supervisor/search/search.h \
	src/supervisor/services.c \
	src/supervisor/shm/allowance.c \
	src/supervisor/shm/allowance.h \
	src/supervisor/shm/clock.c \
	src/supervisor/shm/clock.h \
	src/supervisor/shm/memory.c \
	src/supervisor/shm/memory.h \
	src/supervisor/shm/nodepage.c \
	src/supervisor/shm/nodepage.h \
	src/supervisor/shm/segments.c \
	src/supervisor/shm/segments.h \
	src/supervisor/shm/shard_set.c \
	src/supervisor/shm/sync_loan.c \
	src/supervisor/shm/sync_loan.h \
	src/supervisor/shm/transient.c \
	src/supervisor/shm/transient.h \
	src/supervisor/superseded.c \
	src/supervisor/supervisor.h \
	src/supervisor/systemd/fdstore.c \
	src/supervisor/systemd/hold.c \
	src/supervisor/systemd/hold.h \
	src/supervisor/systemd/notify.c \
	src/supervisor/systemd/unit.c \
	src/supervisor/systemd/unit.h \
	src/supervisor/task.c \
	src/supervisor/tasks.c \
	src/supervisor/tasks.h \
	src/supervisor/unixsocket.c \
	src/supervisor/unixsocket.h \
	src/supervisor/upgrade/check.c \
	src/supervisor/upgrade/check.h \
	src/supervisor/upgrade/inherit.c \
	src/supervisor/upgrade/upgrade.c \
	src/supervisor/upgrade/upgrade.h
# Where an installed supervisor finds the programs of the roles.
src_supervisor_libsupervisor_a_CPPFLAGS = $(SUPERVISOR_CPPFLAGS) -DPKGLIBEXECDIR='"$(pkglibexecdir)"' \
	-DBINDIR='"$(bindir)"'

sbin_PROGRAMS += src/bulkheadd
src_bulkheadd_SOURCES = src/supervisor/main.c
nodist_src_bulkheadd_SOURCES = $(COMMIT_SOURCE)
src_bulkheadd_CPPFLAGS = $(SUPERVISOR_CPPFLAGS)
src_bulkheadd_LDADD = $(SUPERVISOR_LIBS)
