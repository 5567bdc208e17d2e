# searchd: bulkhead-search, which holds the indexes and answers searches.
if WITH_SEARCH
pkglibexec_PROGRAMS += src/bulkhead-search
endif
src_bulkhead_search_SOURCES = \
	src/search/searchd/activity.c \
	src/search/searchd/capacity.c \
	src/search/searchd/graphs.c \
	src/search/searchd/handover.c \
	src/search/searchd/heap.c \
	src/search/searchd/images.c \
	src/search/searchd/indexes.c \
	src/search/searchd/intake.c \
	src/search/searchd/job.c \
	src/search/searchd/jobs.c \
	src/search/searchd/lead.c \
	src/search/searchd/links.c \
	src/search/searchd/main.c \
	src/search/searchd/overlays.c \
	src/search/searchd/parts.c \
	src/search/searchd/pool.c \
	src/search/searchd/publish.c \
	src/search/searchd/searchd.c \
	src/search/searchd/writer.c
src_bulkhead_search_LDADD = src/search/changes/libchanges.a $(SEARCH_LIBS) $(COMMAND_LIBS) $(SANDBOX_LIBS)
