# rdb: values in Redis' RDB encoding.
noinst_LIBRARIES += src/rdb/librdb.a
RDB_LIBS = src/rdb/librdb.a $(LZF_LIBS) $(STORE_LIBS)
src_rdb_librdb_a_SOURCES = \
	src/rdb/compact.c \
	src/rdb/elements.c \
	src/rdb/extent.c \
	src/rdb/file.c \
	src/rdb/indexes.c \
	src/rdb/listpack.c \
	src/rdb/module.c \
	src/rdb/packed.c \
	src/rdb/save.c \
	src/rdb/string.c \
	src/rdb/template.c \
	src/rdb/value.c
src_rdb_librdb_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/rdb
