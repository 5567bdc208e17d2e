# engine: indexes and queries, without I/O.
if WITH_SEARCH
noinst_LIBRARIES += src/search/engine/libsearch.a
endif
SEARCH_CPPFLAGS = $(AM_CPPFLAGS) $(UTF8PROC_CFLAGS) -I$(top_srcdir)/src/search/engine
SEARCH_LIBS = src/search/engine/libsearch.a src/search/vector/libvector.a src/search/schema/libschema.a \
	src/json/libjson.a src/resp/libresp.a $(BASE_LIBS) $(PCRE2_LIBS) $(STEMMER_LIBS) $(UTF8PROC_LIBS)
src_search_engine_libsearch_a_CPPFLAGS = $(SEARCH_CPPFLAGS)
src_search_engine_libsearch_a_SOURCES = \
	src/search/engine/command/excerpt.c \
	src/search/engine/command/explain.c \
	src/search/engine/command/fields.c \
	src/search/engine/command/highlight.c \
	src/search/engine/command/info.c \
	src/search/engine/command/options.c \
	src/search/engine/command/profile.c \
	src/search/engine/command/request.c \
	src/search/engine/command/search.c \
	src/search/engine/command/search_reply.c \
	src/search/engine/command/tagvals.c \
	src/search/engine/command/values.c \
	src/search/engine/eval/all.c \
	src/search/engine/eval/budget.c \
	src/search/engine/eval/group.c \
	src/search/engine/eval/match.c \
	src/search/engine/eval/neighbours.c \
	src/search/engine/eval/probe.c \
	src/search/engine/eval/range.c \
	src/search/engine/eval/ranking.c \
	src/search/engine/eval/tag.c \
	src/search/engine/eval/words.c \
	src/search/engine/image/image.c \
	src/search/engine/image/stream.c \
	src/search/engine/image/version.c \
	src/search/engine/index/field.c \
	src/search/engine/index/geo.c \
	src/search/engine/index/index.c \
	src/search/engine/index/sort_value.c \
	src/search/engine/index/table.c \
	src/search/engine/index/tree.c \
	src/search/engine/index/update.c

include src/search/engine/aggregate/local.mk
include src/search/engine/query/local.mk
include src/search/engine/text/local.mk
