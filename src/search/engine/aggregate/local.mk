# FT.AGGREGATE, its cursors, and FT.HYBRID.
src_search_engine_libsearch_a_SOURCES += \
	src/search/engine/aggregate/bind.c \
	src/search/engine/aggregate/command.c \
	src/search/engine/aggregate/cursors.c \
	src/search/engine/aggregate/grouping.c \
	src/search/engine/aggregate/hybrid.c \
	src/search/engine/aggregate/hybrid_parse.c \
	src/search/engine/aggregate/memory.c \
	src/search/engine/aggregate/paging.c \
	src/search/engine/aggregate/parse.c \
	src/search/engine/aggregate/pipeline.c \
	src/search/engine/aggregate/reduce.c \
	src/search/engine/aggregate/reply.c \
	src/search/engine/aggregate/set.c \
	src/search/engine/aggregate/sort.c \
	src/search/engine/aggregate/source.c \
	src/search/engine/aggregate/terms.c
