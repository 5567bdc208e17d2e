# mesh: the peer protocol as a state machine without I/O.
noinst_LIBRARIES += src/mesh/libmesh.a
MESH_LIBS = src/mesh/libmesh.a $(CRDT_LIBS)
src_mesh_libmesh_a_SOURCES = \
	include/bulkhead/mesh/figures.def \
	include/bulkhead/mesh/figures.h \
	include/bulkhead/mesh/mesh.h \
	include/bulkhead/mesh/page.h \
	include/bulkhead/mesh/partset.h \
	include/bulkhead/mesh/protocol.h \
	include/bulkhead/mesh/routes.h \
	include/bulkhead/mesh/table.h \
	src/mesh/ack.c \
	src/mesh/addresses.c \
	src/mesh/audit.c \
	src/mesh/audit.h \
	src/mesh/audit_compare.c \
	src/mesh/audit_relay.c \
	src/mesh/balance.c \
	src/mesh/causal.h \
	src/mesh/commands.c \
	src/mesh/connection.c \
	src/mesh/containers.c \
	src/mesh/containers.h \
	src/mesh/core.h \
	src/mesh/cuts.c \
	src/mesh/figures.c \
	src/mesh/gate.c \
	src/mesh/handshake.c \
	src/mesh/heat.c \
	src/mesh/holdings.c \
	src/mesh/holdings.h \
	src/mesh/inbox.c \
	src/mesh/leave.c \
	src/mesh/members.c \
	src/mesh/members.h \
	src/mesh/mesh.c \
	src/mesh/origins.c \
	src/mesh/page.c \
	src/mesh/pending.c \
	src/mesh/placement.c \
	src/mesh/placement.h \
	src/mesh/port.c \
	src/mesh/push.c \
	src/mesh/reach.c \
	src/mesh/rebalance.c \
	src/mesh/release.c \
	src/mesh/repair.c \
	src/mesh/report.c \
	src/mesh/rounds.c \
	src/mesh/routes.c \
	src/mesh/status.c \
	src/mesh/table.c \
	src/mesh/transfer.c
