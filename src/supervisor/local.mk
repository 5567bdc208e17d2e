# supervisor: bulkheadd. It must never link what can parse data from a network, OpenSSL or Lua.
# Everything but main() is an archive, so that tests can link it.
noinst_LIBRARIES += src/supervisor/libsupervisor.a
SUPERVISOR_LIBS = src/supervisor/libsupervisor.a src/log/liblog.a src/mesh/libmesh.a $(COMMAND_LIBS) $(EV_LIBS)
src_supervisor_libsupervisor_a_SOURCES = \
	src/supervisor/admin.c \
	src/supervisor/admin.h \
	src/supervisor/admin_commands.c \
	src/supervisor/archiver.c \
	src/supervisor/archiver.h \
	src/supervisor/certificates.c \
	src/supervisor/certificates.h \
	src/supervisor/channel.c \
	src/supervisor/channel.h \
	src/supervisor/clock.c \
	src/supervisor/clock.h \
	src/supervisor/cluster_secret.c \
	src/supervisor/cluster_secret.h \
	src/supervisor/cluster_status.c \
	src/supervisor/cluster_status.h \
	src/supervisor/config_merge.c \
	src/supervisor/config_merge.h \
	src/supervisor/crashes.c \
	src/supervisor/crashes.h \
	src/supervisor/datadir.c \
	src/supervisor/datadir.h \
	src/supervisor/deaths.c \
	src/supervisor/deaths.h \
	src/supervisor/escrow.c \
	src/supervisor/escrow.h \
	src/supervisor/exports.c \
	src/supervisor/exports.h \
	src/supervisor/fdstore.c \
	src/supervisor/fdstore.h \
	src/supervisor/fencedeath.c \
	src/supervisor/fencedeath.h \
	src/supervisor/gossip.c \
	src/supervisor/gossip.h \
	src/supervisor/handshake.c \
	src/supervisor/handshake.h \
	src/supervisor/heartbeat.c \
	src/supervisor/heartbeat.h \
	src/supervisor/hold.c \
	src/supervisor/hold.h \
	src/supervisor/listeners.c \
	src/supervisor/listeners.h \
	src/supervisor/loader.c \
	src/supervisor/loader.h \
	src/supervisor/loader_wal.c \
	src/supervisor/loader_wal.h \
	src/supervisor/logfiles.c \
	src/supervisor/logfiles.h \
	src/supervisor/logswitch.c \
	src/supervisor/logswitch.h \
	src/supervisor/memory.c \
	src/supervisor/memory.h \
	src/supervisor/messages.c \
	src/supervisor/messages.h \
	src/supervisor/migrators.c \
	src/supervisor/migrators.h \
	src/supervisor/node.c \
	src/supervisor/node.h \
	src/supervisor/nodepage.c \
	src/supervisor/nodepage.h \
	src/supervisor/notify.c \
	src/supervisor/notify.h \
	src/supervisor/options.c \
	src/supervisor/options.h \
	src/supervisor/overrides.c \
	src/supervisor/overrides.h \
	src/supervisor/policy.c \
	src/supervisor/policy.h \
	src/supervisor/proc.c \
	src/supervisor/proc.h \
	src/supervisor/proxydeath.c \
	src/supervisor/proxydeath.h \
	src/supervisor/publication.c \
	src/supervisor/publication.h \
	src/supervisor/restart.c \
	src/supervisor/restart.h \
	src/supervisor/roles.c \
	src/supervisor/roles.h \
	src/supervisor/segments.c \
	src/supervisor/segments.h \
	src/supervisor/settings_sync.c \
	src/supervisor/settings_sync.h \
	src/supervisor/spawn.c \
	src/supervisor/spawn.h \
	src/supervisor/status.c \
	src/supervisor/status.h \
	src/supervisor/supervisor.h \
	src/supervisor/tickets.c \
	src/supervisor/tickets.h \
	src/supervisor/unixsocket.c \
	src/supervisor/unixsocket.h \
	src/supervisor/users.c \
	src/supervisor/users.h \
	src/supervisor/users_change.c
# Where an installed supervisor finds the programs of the roles.
src_supervisor_libsupervisor_a_CPPFLAGS = $(AM_CPPFLAGS) -DPKGLIBEXECDIR='"$(pkglibexecdir)"' \
	-DBINDIR='"$(bindir)"'

sbin_PROGRAMS += src/bulkheadd
src_bulkheadd_SOURCES = src/supervisor/main.c
src_bulkheadd_LDADD = $(SUPERVISOR_LIBS)
