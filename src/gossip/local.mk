# gossip: bulkhead-gossip, which drives the mesh over TLS, and bulkhead-dialer, which connects for it.
pkglibexec_PROGRAMS += src/bulkhead-gossip src/bulkhead-dialer
src_bulkhead_gossip_SOURCES = \
	src/gossip/accept.c \
	src/gossip/attach.c \
	src/gossip/connection.c \
	src/gossip/crash.c \
	src/gossip/dial.c \
	src/gossip/file.c \
	src/gossip/host.c \
	src/gossip/main.c \
	src/gossip/management.c \
	src/gossip/unsent.c \
	src/gossip/membership.c \
	src/gossip/publish.c
src_bulkhead_gossip_LDADD = $(REDIS_CLUSTER_LIBS) $(MESH_LIBS) $(SANDBOX_LIBS) $(TLS_LIBS)

src_bulkhead_dialer_SOURCES = src/gossip/dialer.c
src_bulkhead_dialer_LDADD = $(IPC_LIBS) -lpthread
