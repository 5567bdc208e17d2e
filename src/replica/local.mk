# replica: a shard as a CRDT replica. Records writes as deltas and merges deltas and states.
noinst_LIBRARIES += src/replica/libreplica.a
REPLICA_LIBS = src/replica/libreplica.a $(COMMAND_LIBS)
src_replica_libreplica_a_SOURCES = \
	include/bulkhead/replica/backlog.h \
	include/bulkhead/replica/delta.h \
	include/bulkhead/replica/port.h \
	include/bulkhead/replica/replica.h \
	include/bulkhead/replica/wire.h \
	src/replica/backlog.c \
	src/replica/delta.c \
	src/replica/object.h \
	src/replica/refusal.c
src_replica_libreplica_a_SOURCES += \
	src/replica/list.c \
	src/replica/list_id.c \
	src/replica/list_id.h \
	src/replica/stream-local.h \
	src/replica/stream.c \
	src/replica/stream_entries.c \
	src/replica/stream_groups.c \
	src/replica/stream_heads.c
