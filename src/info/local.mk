# info: node-wide statistics, INFO, and other commands that describe the server.
noinst_LIBRARIES += src/info/libinfo.a
src_info_libinfo_a_SOURCES = \
	src/info/checkpoints.c \
	src/info/command_docs.c \
	src/info/command_info.c \
	src/info/docs/docs.c \
	src/info/error_codes.c \
	src/info/figures.c \
	src/info/help.c \
	src/info/histogram.c \
	src/info/info.c \
	src/info/info_format.c \
	src/info/info_feed.c \
	src/info/info_redis.c \
	src/info/info_role.c \
	src/info/lolwut.c \
	src/info/memory.c \
	src/info/query.c \
	src/info/replication.c \
	src/info/totals.c
