# FT.AGGREGATE, its cursors, and FT.HYBRID.
src_search_libsearch_a_SOURCES += \
	include/bulkhead/search/cursors.h \
	src/search/aggregate/bind.c \
	src/search/aggregate/command.c \
	src/search/aggregate/command.h \
	src/search/aggregate/cursors.c \
	src/search/aggregate/cursors.h \
	src/search/aggregate/grouping.c \
	src/search/aggregate/grouping.h \
	src/search/aggregate/hybrid.c \
	src/search/aggregate/hybrid.h \
	src/search/aggregate/hybrid_parse.c \
	src/search/aggregate/memory.c \
	src/search/aggregate/memory.h \
	src/search/aggregate/paging.c \
	src/search/aggregate/paging.h \
	src/search/aggregate/parse.c \
	src/search/aggregate/pipeline.c \
	src/search/aggregate/pipeline.h \
	src/search/aggregate/plan.h \
	src/search/aggregate/reduce.c \
	src/search/aggregate/reduce.h \
	src/search/aggregate/reply.c \
	src/search/aggregate/reply.h \
	src/search/aggregate/set.c \
	src/search/aggregate/set.h \
	src/search/aggregate/sort.c \
	src/search/aggregate/sort.h \
	src/search/aggregate/source.c \
	src/search/aggregate/terms.c \
	src/search/aggregate/terms.h
