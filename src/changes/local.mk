# changes: how search indexes follow the shards. The source runs in workers, the reader in the search process.
noinst_LIBRARIES += src/changes/libchanges.a
src_changes_libchanges_a_SOURCES = \
	include/bulkhead/changes/overlay.h \
	include/bulkhead/changes/prefix_filter.h \
	include/bulkhead/changes/projection.h \
	include/bulkhead/changes/reader.h \
	include/bulkhead/changes/source.h \
	include/bulkhead/ipc/changes.h \
	src/changes/projection-local.h \
	src/changes/projection.c \
	src/changes/protocol.h \
	src/changes/reader/catalog.c \
	src/changes/reader/content.c \
	src/changes/reader/cuts.c \
	src/changes/reader/overlay.c \
	src/changes/reader/reader-local.h \
	src/changes/reader/reader.c \
	src/changes/reader/resume.c \
	src/changes/source/batch.c \
	src/changes/source/census.c \
	src/changes/source/indexes.c \
	src/changes/source/indexes.h \
	src/changes/source/overlay.c \
	src/changes/source/ring.c \
	src/changes/source/ring.h \
	src/changes/source/serve.c \
	src/changes/source/source-local.h \
	src/changes/source/tap.c \
	src/changes/source/versions.c \
	src/changes/source/versions.h
src_changes_libchanges_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/changes
