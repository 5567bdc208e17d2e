# info: node-wide statistics and the text of INFO.
noinst_LIBRARIES += src/info/libinfo.a
src_info_libinfo_a_SOURCES = \
	include/bulkhead/info/checkpoints.h \
	include/bulkhead/info/info.h \
	include/bulkhead/info/totals.h \
	include/bulkhead/info/view.h \
	src/info/checkpoints.c \
	src/info/info.c \
	src/info/info_defrag.c \
	src/info/info_format.c \
	src/info/info_redis.c \
	src/info/sections.h \
	src/info/totals.c
