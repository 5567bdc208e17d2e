# search: indexes and queries, without I/O.
if WITH_SEARCH
noinst_LIBRARIES += src/search/libsearch.a
endif
src_search_libsearch_a_CPPFLAGS = $(AM_CPPFLAGS) $(UTF8PROC_CFLAGS)
src_search_libsearch_a_SOURCES =

include src/search/aggregate/local.mk
include src/search/query/local.mk
include src/search/text/local.mk
