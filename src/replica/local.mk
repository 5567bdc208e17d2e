# replica: a shard as a CRDT replica. Records writes as deltas and merges deltas and states.
noinst_LIBRARIES += src/replica/libreplica.a
REPLICA_LIBS = src/replica/libreplica.a $(COMMAND_LIBS)
src_replica_libreplica_a_SOURCES = \
	include/bulkhead/replica/backlog.h \
	include/bulkhead/replica/delta.h \
	include/bulkhead/replica/port.h \
	include/bulkhead/replica/replica.h \
	include/bulkhead/replica/round.h \
	include/bulkhead/replica/wire.h \
	src/replica/backlog.c \
	src/replica/cell.c \
	src/replica/cell.h \
	src/replica/cell_codec.c \
	src/replica/change.c \
	src/replica/change.h \
	src/replica/collection.c \
	src/replica/collection.h \
	src/replica/counter.c \
	src/replica/counter.h \
	src/replica/custody.c \
	src/replica/delta.c \
	src/replica/hyperloglog.c \
	src/replica/hyperloglog.h \
	src/replica/key.c \
	src/replica/key.h \
	src/replica/list.c \
	src/replica/list_id.c \
	src/replica/list_id.h \
	src/replica/maintain.c \
	src/replica/merge.c \
	src/replica/nameset.c \
	src/replica/nameset.h \
	src/replica/object.h \
	src/replica/patch.c \
	src/replica/patch.h \
	src/replica/record.c \
	src/replica/record.h \
	src/replica/refusal.c \
	src/replica/replica-local.h \
	src/replica/replica.c \
	src/replica/round.c \
	src/replica/serve.c \
	src/replica/stream-local.h \
	src/replica/stream.c \
	src/replica/stream_entries.c \
	src/replica/stream_groups.c \
	src/replica/stream_heads.c \
	src/replica/string.c \
	src/replica/string_cell.c \
	src/replica/string_cell.h \
	src/replica/sweep.h
