# feed: the replication stream for Redis replicas. Only the writer needs the store and rdb.
noinst_LIBRARIES += src/feed/libfeed.a
src_feed_libfeed_a_SOURCES = \
	src/feed/command.c \
	src/feed/indexes.c \
	src/feed/reader.c \
	src/feed/segment.c \
	src/feed/spans.c \
	src/feed/stale.c \
	src/feed/translate.c \
	src/feed/writer.c
src_feed_libfeed_a_CPPFLAGS = $(AM_CPPFLAGS) -I$(top_srcdir)/src/feed
