# searchd: bulkhead-search, which holds the indexes and answers searches.
if WITH_SEARCH
pkglibexec_PROGRAMS += src/bulkhead-search
endif
src_bulkhead_search_SOURCES = \
	src/search/searchd/activity.c \
	src/search/searchd/activity.h \
	src/search/searchd/attach.c \
	src/search/searchd/attach.h \
	src/search/searchd/capacity.c \
	src/search/searchd/capacity.h \
	src/search/searchd/graphs.c \
	src/search/searchd/graphs.h \
	src/search/searchd/handover.c \
	src/search/searchd/handover.h \
	src/search/searchd/heap.c \
	src/search/searchd/heap.h \
	src/search/searchd/images.c \
	src/search/searchd/images.h \
	src/search/searchd/index.h \
	src/search/searchd/indexes.c \
	src/search/searchd/indexes.h \
	src/search/searchd/intake.c \
	src/search/searchd/intake.h \
	src/search/searchd/job.c \
	src/search/searchd/job.h \
	src/search/searchd/jobs.c \
	src/search/searchd/jobs.h \
	src/search/searchd/lead.c \
	src/search/searchd/lead.h \
	src/search/searchd/links.c \
	src/search/searchd/links.h \
	src/search/searchd/main.c \
	src/search/searchd/overlays.c \
	src/search/searchd/overlays.h \
	src/search/searchd/parts.c \
	src/search/searchd/parts.h \
	src/search/searchd/pool.c \
	src/search/searchd/pool.h \
	src/search/searchd/publish.c \
	src/search/searchd/publish.h \
	src/search/searchd/searchd.c \
	src/search/searchd/searchd.h \
	src/search/searchd/writer.c \
	src/search/searchd/writer.h
src_bulkhead_search_LDADD = src/search/changes/libchanges.a $(SEARCH_LIBS) $(COMMAND_LIBS) $(SANDBOX_LIBS)
