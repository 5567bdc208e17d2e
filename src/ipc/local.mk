# ipc: shared segments, rings, slabs, doorbells, links, control sockets, crash pages.
noinst_LIBRARIES += src/ipc/libipc.a
IPC_LIBS = src/ipc/libipc.a $(BASE_LIBS)
src_ipc_libipc_a_SOURCES = \
	include/bulkhead/ipc/admin.h \
	include/bulkhead/ipc/balance.h \
	include/bulkhead/ipc/clockpage.h \
	include/bulkhead/ipc/control.h \
	include/bulkhead/ipc/crashpage.h \
	include/bulkhead/ipc/culprit.h \
	include/bulkhead/ipc/cut.h \
	include/bulkhead/ipc/doorbell.h \
	include/bulkhead/ipc/archive.h \
	include/bulkhead/ipc/export.h \
	include/bulkhead/ipc/feed.h \
	include/bulkhead/ipc/follower.h \
	include/bulkhead/ipc/fence.h \
	include/bulkhead/ipc/handover.h \
	include/bulkhead/ipc/histogram.h \
	include/bulkhead/ipc/hotkeys.h \
	include/bulkhead/ipc/key_samples.h \
	include/bulkhead/ipc/import.h \
	include/bulkhead/ipc/limits.h \
	include/bulkhead/ipc/link.h \
	include/bulkhead/ipc/link_layout.h \
	include/bulkhead/ipc/link_reply.h \
	include/bulkhead/ipc/link_request.h \
	include/bulkhead/ipc/message.h \
	include/bulkhead/ipc/migrate.h \
	include/bulkhead/ipc/monitor.h \
	include/bulkhead/ipc/procfd.h \
	include/bulkhead/ipc/proxypage.h \
	include/bulkhead/ipc/region.h \
	include/bulkhead/ipc/request_class.h \
	include/bulkhead/ipc/reshard.h \
	include/bulkhead/ipc/service.h \
	include/bulkhead/ipc/shardpage.h \
	include/bulkhead/ipc/spans.h \
	include/bulkhead/ipc/staged_restore.h \
	include/bulkhead/ipc/startup.h \
	include/bulkhead/ipc/users.h \
	include/bulkhead/ipc/version.h \
	src/ipc/clockpage.c \
	src/ipc/control.c \
	src/ipc/control_config.c \
	src/ipc/crashpage.c \
	src/ipc/doorbell.c \
	src/ipc/fence.c \
	src/ipc/ipc-local.h \
	src/ipc/link_reply.c \
	src/ipc/link_request.c \
	src/ipc/link_segment.c \
	src/ipc/monitor_feed.c \
	src/ipc/proxypage.c \
	src/ipc/region.c \
	src/ipc/startup.c \
	src/ipc/version.c \
	src/ipc/role.c
