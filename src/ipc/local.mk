# ipc: shared segments, rings, slabs, doorbells, links, control sockets, crash pages.
noinst_LIBRARIES += src/ipc/libipc.a
IPC_LIBS = src/ipc/libipc.a $(BASE_LIBS)
src_ipc_libipc_a_SOURCES = \
	src/ipc/clockpage.c \
	src/ipc/control.c \
	src/ipc/control_config.c \
	src/ipc/crashpage.c \
	src/ipc/doorbell.c \
	src/ipc/fence.c \
	src/ipc/ledger.c \
	src/ipc/link_reply.c \
	src/ipc/link_request.c \
	src/ipc/link_segment.c \
	src/ipc/monitor_feed.c \
	src/ipc/proxypage.c \
	src/ipc/region.c \
	src/ipc/search_link.c \
	src/ipc/startup.c \
	src/ipc/version.c
