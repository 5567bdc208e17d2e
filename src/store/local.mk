# store: arena, transactions, dict, expiry, eviction, mutators.
noinst_LIBRARIES += src/store/libstore.a
STORE_LIBS = src/store/libstore.a src/json/libjson.a $(IPC_LIBS) $(ZSTD_LIBS)
STORE_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/store
src_store_libstore_a_SOURCES = \
	src/store/arena/arena.c \
	src/store/arena/arena_chunks.c \
	src/store/arena/arena_large.c \
	src/store/arena/arena_layout.c \
	src/store/arena/arena_maintain.c \
	src/store/arena/arena_small.c \
	src/store/arena/arena_verify.c \
	src/store/arena/census.c \
	src/store/arena/memory.c \
	src/store/catalog.c \
	src/store/compress/codec.c \
	src/store/compress/dictionaries.c \
	src/store/compress/pass.c \
	src/store/compress/policy.c \
	src/store/compress/sample.c \
	src/store/container/dict.c \
	src/store/container/dict_scan.c \
	src/store/container/otree.c \
	src/store/container/otree_build.c \
	src/store/container/otree_verify.c \
	src/store/container/pack.c \
	src/store/container/pack_element.c \
	src/store/effect.c \
	src/store/keyspace/entry.c \
	src/store/keyspace/image.c \
	src/store/keyspace/key.c \
	src/store/keyspace/keyspace.c \
	src/store/keyspace/keyspace_digest.c \
	src/store/keyspace/keyspace_verify.c \
	src/store/keyspace/mutate.c \
	src/store/keyspace/mutate_db.c \
	src/store/keyspace/prefetch.c \
	src/store/keyspace/reader.c \
	src/store/keyspace/reader_collection.c \
	src/store/keyspace/reader_copy.c \
	src/store/keyspace/reader_pack.c \
	src/store/keyspace/reader_scripts.c \
	src/store/keyspace/value.c \
	src/store/notify/channel_counts.c \
	src/store/notify/channels.c \
	src/store/notify/notify.c \
	src/store/notify/post.c \
	src/store/notify/refills.c \
	src/store/notify/tracking.c \
	src/store/notify/watch.c \
	src/store/reclaim/access.c \
	src/store/reclaim/defrag.c \
	src/store/reclaim/defrag_move.c \
	src/store/reclaim/evict.c \
	src/store/reclaim/expire.c \
	src/store/reclaim/lazyfree.c \
	src/store/replication/dot_array.c \
	src/store/replication/dots.c \
	src/store/replication/fold.c \
	src/store/replication/replaced.c \
	src/store/replication/replicated.c \
	src/store/replication/unchanged.c \
	src/store/replication/vector.c \
	src/store/scripts.c \
	src/store/tx/compact.c \
	src/store/tx/prune.c \
	src/store/tx/tx.c \
	src/store/tx/tx_lock.c \
	src/store/tx/tx_recover.c \
	src/store/tx/undo_index.c \
	src/store/tx/undo_spill.c
if ENABLE_UNDO_CHECK
src_store_libstore_a_SOURCES += tests/instrument/lock_check.c tests/instrument/undo_check.c
endif
src_store_libstore_a_CPPFLAGS = $(STORE_CPPFLAGS)
