# changes: how search indexes follow the shards. The source runs in workers, the reader in the search process.
noinst_LIBRARIES += src/search/changes/libchanges.a
src_search_changes_libchanges_a_SOURCES = \
	include/bulkhead/search/changes/hash_map.h \
	include/bulkhead/search/changes/overlay.h \
	include/bulkhead/search/changes/packed.h \
	include/bulkhead/search/changes/prefix_filter.h \
	include/bulkhead/search/changes/projection.h \
	include/bulkhead/search/changes/reader.h \
	include/bulkhead/search/changes/source.h \
	include/bulkhead/ipc/changes.h \
	src/search/changes/hash_map.c \
	src/search/changes/packed.c \
	src/search/changes/projection-local.h \
	src/search/changes/projection.c \
	src/search/changes/protocol.h \
	src/search/changes/reader/catalog.c \
	src/search/changes/reader/content.c \
	src/search/changes/reader/cuts.c \
	src/search/changes/reader/overlay.c \
	src/search/changes/reader/reader-local.h \
	src/search/changes/reader/reader.c \
	src/search/changes/reader/resume.c \
	src/search/changes/reader/snapshot.c \
	src/search/changes/snapshot_log.c \
	src/search/changes/snapshot_log.h \
	src/search/changes/source/batch.c \
	src/search/changes/source/census.c \
	src/search/changes/source/indexes.c \
	src/search/changes/source/indexes.h \
	src/search/changes/source/overlay.c \
	src/search/changes/source/ring.c \
	src/search/changes/source/ring.h \
	src/search/changes/source/serve.c \
	src/search/changes/source/snapshots.c \
	src/search/changes/source/snapshots.h \
	src/search/changes/source/source-local.h \
	src/search/changes/source/tap.c \
	src/search/changes/source/versions.c \
	src/search/changes/source/versions.h
src_search_changes_libchanges_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/search/changes
