# rdb: values in Redis' RDB encoding.
noinst_LIBRARIES += src/rdb/librdb.a
RDB_LIBS = src/rdb/librdb.a $(LZF_LIBS) $(STORE_LIBS)
src_rdb_librdb_a_SOURCES = \
	include/bulkhead/rdb/file.h \
	include/bulkhead/rdb/rdb.h \
	include/bulkhead/rdb/save.h \
	src/rdb/compact.c \
	src/rdb/elements.c \
	src/rdb/extent.c \
	src/rdb/file-local.h \
	src/rdb/file.c \
	src/rdb/list.c \
	src/rdb/hash.c \
	src/rdb/listpack.c \
	src/rdb/rdb-local.h \
	src/rdb/save.c \
	src/rdb/stream-local.h \
	src/rdb/stream.c \
	src/rdb/stream_parts.c \
	src/rdb/stream_read.c \
	src/rdb/set.c \
	src/rdb/string.c \
	src/rdb/text.c \
	src/rdb/value.c \
	src/rdb/ziplist.c \
	src/rdb/zset.c
