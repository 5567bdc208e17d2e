# search: indexes and queries, without I/O.
if WITH_SEARCH
noinst_LIBRARIES += src/search/libsearch.a
endif
src_search_libsearch_a_CPPFLAGS = $(AM_CPPFLAGS) $(UTF8PROC_CFLAGS) -I$(srcdir)/src/search
src_search_libsearch_a_SOURCES = \
	include/bulkhead/search/engine.h \
	src/search/command/request.h \
	src/search/eval/budget.c \
	src/search/eval/budget.h \
	src/search/eval/iterator.h \
	src/search/eval/match.h \
	src/search/index/record.h

include src/search/aggregate/local.mk
include src/search/query/local.mk
include src/search/text/local.mk
