# changes: how search indexes follow the shards. The source runs in workers, the reader in the search process.
noinst_LIBRARIES += src/search/changes/libchanges.a
src_search_changes_libchanges_a_SOURCES = \
	src/search/changes/hash_map.c \
	src/search/changes/packed.c \
	src/search/changes/projection.c \
	src/search/changes/reader/catalog.c \
	src/search/changes/reader/content.c \
	src/search/changes/reader/cuts.c \
	src/search/changes/reader/overlay.c \
	src/search/changes/reader/reader.c \
	src/search/changes/reader/resume.c \
	src/search/changes/reader/snapshot.c \
	src/search/changes/snapshot_log.c \
	src/search/changes/sorted.c \
	src/search/changes/source/batch.c \
	src/search/changes/source/census.c \
	src/search/changes/source/indexes.c \
	src/search/changes/source/overlay.c \
	src/search/changes/source/ring.c \
	src/search/changes/source/serve.c \
	src/search/changes/source/snapshots.c \
	src/search/changes/source/tap.c \
	src/search/changes/source/versions.c
src_search_changes_libchanges_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/search/changes
