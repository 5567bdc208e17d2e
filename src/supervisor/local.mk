# supervisor: bulkheadd. It must never link what can parse data from a network, OpenSSL or Lua.
# Everything but main() is an archive, so that tests can link it. src/config, src/jobs and src/report
# add their files to it, because they call the supervisor's base and are called by its top.
noinst_LIBRARIES += src/supervisor/libsupervisor.a
SUPERVISOR_LIBS = src/supervisor/libsupervisor.a src/info/libinfo.a src/feed/libfeed.a src/metrics/libmetrics.a \
	src/log/liblog.a src/mesh/libmesh.a $(COMMAND_LIBS) $(EV_LIBS)
SUPERVISOR_CPPFLAGS = $(AM_CPPFLAGS) -iquote $(top_srcdir)/src/supervisor \
	-iquote $(top_srcdir)/src/jobs -iquote $(top_srcdir)/src/report
src_supervisor_libsupervisor_a_SOURCES = \
	src/supervisor/admin/admin.c \
	src/supervisor/admin/admin_commands.c \
	src/supervisor/admin/audit_log.c \
	src/supervisor/admin/cluster_command.c \
	src/supervisor/admin/member_commands.c \
	src/supervisor/admin/member_requests.c \
	src/supervisor/admin/operation_request.c \
	src/supervisor/colocation.c \
	src/supervisor/control/channel.c \
	src/supervisor/control/handshake.c \
	src/supervisor/control/messages.c \
	src/supervisor/crossshard/proxydeath.c \
	src/supervisor/crossshard/publication.c \
	src/supervisor/crossshard/tickets.c \
	src/supervisor/databases.c \
	src/supervisor/datadir.c \
	src/supervisor/disk/disk.c \
	src/supervisor/disk/state_file.c \
	src/supervisor/gossip/gossip.c \
	src/supervisor/hooks.c \
	src/supervisor/listeners.c \
	src/supervisor/logfile.c \
	src/supervisor/lifecycle.c \
	src/supervisor/process/cgroup.c \
	src/supervisor/process/crashes.c \
	src/supervisor/process/deaths.c \
	src/supervisor/process/early_exit.c \
	src/supervisor/process/handover.c \
	src/supervisor/process/heartbeat.c \
	src/supervisor/process/kernel.c \
	src/supervisor/process/launch.c \
	src/supervisor/process/policy.c \
	src/supervisor/process/probe.c \
	src/supervisor/process/proc.c \
	src/supervisor/process/programs.c \
	src/supervisor/process/restart.c \
	src/supervisor/process/roles.c \
	src/supervisor/process/service.c \
	src/supervisor/process/shard_loss.c \
	src/supervisor/process/shard_switch.c \
	src/supervisor/process/shutdown.c \
	src/supervisor/process/spawn.c \
	src/supervisor/process/ulimits.c \
	src/supervisor/search/saved.c \
	src/supervisor/search/search.c \
	src/supervisor/shm/allowance.c \
	src/supervisor/shm/clock.c \
	src/supervisor/shm/memory.c \
	src/supervisor/shm/nodepage.c \
	src/supervisor/shm/segments.c \
	src/supervisor/shm/shard_set.c \
	src/supervisor/superseded.c \
	src/supervisor/systemd/fdstore.c \
	src/supervisor/systemd/notify.c \
	src/supervisor/systemd/unit.c \
	src/supervisor/task.c \
	src/supervisor/tasks.c \
	src/supervisor/upgrade/check.c \
	src/supervisor/upgrade/inherit.c \
	src/supervisor/upgrade/upgrade.c
# Where an installed supervisor finds the programs of the roles.
src_supervisor_libsupervisor_a_CPPFLAGS = $(SUPERVISOR_CPPFLAGS) -DPKGLIBEXECDIR='"$(pkglibexecdir)"' \
	-DBINDIR='"$(bindir)"'

sbin_PROGRAMS += src/bulkheadd
src_bulkheadd_SOURCES = src/supervisor/main.c
nodist_src_bulkheadd_SOURCES = $(COMMIT_SOURCE)
src_bulkheadd_CPPFLAGS = $(SUPERVISOR_CPPFLAGS)
src_bulkheadd_LDADD = $(SUPERVISOR_LIBS)
