# crdt: a shard as a CRDT replica. Records writes as deltas and merges deltas and states.
noinst_LIBRARIES += src/crdt/libcrdt.a
CRDT_LIBS = src/crdt/libcrdt.a src/log/liblog.a $(COMMAND_LIBS)
src_crdt_libcrdt_a_SOURCES = \
	src/crdt/audit/audit.c \
	src/crdt/audit/replace.c \
	src/crdt/cell/cell.c \
	src/crdt/cell/cell_codec.c \
	src/crdt/cell/cell_digest.c \
	src/crdt/cell/change.c \
	src/crdt/cell/conflicts.c \
	src/crdt/cell/counter.c \
	src/crdt/convert.c \
	src/crdt/copy/rebase.c \
	src/crdt/copy/receiver.c \
	src/crdt/copy/replacement.c \
	src/crdt/copy/source.c \
	src/crdt/cut.c \
	src/crdt/diff/answer.c \
	src/crdt/diff/apply.c \
	src/crdt/diff/compare.c \
	src/crdt/diff/unfinished.c \
	src/crdt/diff/unit.c \
	src/crdt/diff/whole.c \
	src/crdt/diff/written.c \
	src/crdt/in_place.c \
	src/crdt/libraries.c \
	src/crdt/library_set.c \
	src/crdt/library_table.c \
	src/crdt/maintain.c \
	src/crdt/merge/accesses.c \
	src/crdt/merge/ahead.c \
	src/crdt/merge/assembly.c \
	src/crdt/merge/digest_key.c \
	src/crdt/merge/drop.c \
	src/crdt/merge/merge.c \
	src/crdt/merge/prune_ops.c \
	src/crdt/merge/record.c \
	src/crdt/merge/reference.c \
	src/crdt/merge/settle.c \
	src/crdt/merge/staged.c \
	src/crdt/merge/transact.c \
	src/crdt/object/backlog.c \
	src/crdt/object/delta.c \
	src/crdt/object/digest.c \
	src/crdt/object/dirty.c \
	src/crdt/object/key.c \
	src/crdt/object/library_notice.c \
	src/crdt/object/nameset.c \
	src/crdt/object/op.c \
	src/crdt/object/recent.c \
	src/crdt/object/refusal.c \
	src/crdt/object/retention.c \
	src/crdt/object/scratch.c \
	src/crdt/object/size.c \
	src/crdt/object/stamps.c \
	src/crdt/object/subscribers.c \
	src/crdt/object/term.c \
	src/crdt/object/walk.c \
	src/crdt/partition.c \
	src/crdt/relocate.c \
	src/crdt/replica.c \
	src/crdt/round.c \
	src/crdt/serve.c \
	src/crdt/upgrade.c \
	src/crdt/collection.c \
	src/crdt/registry.c
src_crdt_libcrdt_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/crdt
