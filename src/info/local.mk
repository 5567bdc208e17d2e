# info: node-wide statistics, INFO, and other commands that describe the server.
noinst_LIBRARIES += src/info/libinfo.a
src_info_libinfo_a_SOURCES = \
	include/bulkhead/info/checkpoints.h \
	include/bulkhead/info/error_codes.h \
	include/bulkhead/info/figures.def \
	include/bulkhead/info/figures.h \
	include/bulkhead/info/info.h \
	include/bulkhead/info/query.h \
	include/bulkhead/info/replication.h \
	include/bulkhead/info/totals.h \
	include/bulkhead/info/view.h \
	src/info/checkpoints.c \
	src/info/command_docs.c \
	src/info/command_info.c \
	src/info/docs/cluster.def \
	src/info/docs/connection.def \
	src/info/docs/docs.c \
	src/info/docs/docs.h \
	src/info/docs/generic.def \
	src/info/docs/pubsub.def \
	src/info/docs/scripting.def \
	src/info/docs/search.def \
	src/info/docs/server.def \
	src/info/docs/transactions.def \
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
	src/info/queries.h \
	src/info/query.c \
	src/info/replication.c \
	src/info/sections.h \
	src/info/totals.c
