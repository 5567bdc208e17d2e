# search: indexes and queries, without I/O.
if WITH_SEARCH
noinst_LIBRARIES += src/search/libsearch.a
endif
SEARCH_CPPFLAGS = $(AM_CPPFLAGS) $(UTF8PROC_CFLAGS) -I$(top_srcdir)/src/search
SEARCH_LIBS = src/search/libsearch.a src/vector/libvector.a src/schema/libschema.a \
	src/json/libjson.a src/resp/libresp.a $(BASE_LIBS) $(PCRE2_LIBS) $(STEMMER_LIBS) $(UTF8PROC_LIBS)
src_search_libsearch_a_CPPFLAGS = $(SEARCH_CPPFLAGS)
src_search_libsearch_a_SOURCES = \
	include/bulkhead/search/engine.h \
	include/bulkhead/search/image.h \
	src/search/command/excerpt.c \
	src/search/command/excerpt.h \
	src/search/command/explain.c \
	src/search/command/fields.c \
	src/search/command/highlight.c \
	src/search/command/info.c \
	src/search/command/options.c \
	src/search/command/profile.c \
	src/search/command/profile.h \
	src/search/command/request.c \
	src/search/command/request.h \
	src/search/command/search.c \
	src/search/command/search.h \
	src/search/command/search_reply.c \
	src/search/command/tagvals.c \
	src/search/command/values.c \
	src/search/eval/all.c \
	src/search/eval/budget.c \
	src/search/eval/budget.h \
	src/search/eval/evaluation.h \
	src/search/eval/group.c \
	src/search/eval/iterator.h \
	src/search/eval/match.c \
	src/search/eval/match.h \
	src/search/eval/neighbours.c \
	src/search/eval/probe.c \
	src/search/eval/probe.h \
	src/search/eval/range.c \
	src/search/eval/ranking.c \
	src/search/eval/ranking.h \
	src/search/eval/tag.c \
	src/search/eval/words.c \
	src/search/image/image.c \
	src/search/image/stream.c \
	src/search/image/stream.h \
	src/search/image/version.c \
	src/search/index/bitmap.h \
	src/search/index/field.c \
	src/search/index/field.h \
	src/search/index/geo.c \
	src/search/index/geo.h \
	src/search/index/index.c \
	src/search/index/index.h \
	src/search/index/keys.h \
	src/search/index/record.h \
	src/search/index/sort_value.c \
	src/search/index/sort_value.h \
	src/search/index/table.c \
	src/search/index/table.h \
	src/search/index/tree.c \
	src/search/index/tree.h \
	src/search/index/update.c

include src/search/aggregate/local.mk
include src/search/query/local.mk
include src/search/text/local.mk
