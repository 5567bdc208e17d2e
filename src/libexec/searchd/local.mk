# searchd: bulkhead-search, which holds the indexes and answers searches.
if WITH_SEARCH
pkglibexec_PROGRAMS += src/bulkhead-search
endif
src_bulkhead_search_SOURCES = \
	src/libexec/searchd/activity.c \
	src/libexec/searchd/activity.h \
	src/libexec/searchd/attach.c \
	src/libexec/searchd/attach.h \
	src/libexec/searchd/capacity.c \
	src/libexec/searchd/capacity.h \
	src/libexec/searchd/graphs.c \
	src/libexec/searchd/graphs.h \
	src/libexec/searchd/handover.c \
	src/libexec/searchd/handover.h \
	src/libexec/searchd/heap.c \
	src/libexec/searchd/heap.h \
	src/libexec/searchd/images.c \
	src/libexec/searchd/images.h \
	src/libexec/searchd/index.h \
	src/libexec/searchd/indexes.c \
	src/libexec/searchd/indexes.h \
	src/libexec/searchd/intake.c \
	src/libexec/searchd/intake.h \
	src/libexec/searchd/job.c \
	src/libexec/searchd/job.h \
	src/libexec/searchd/jobs.c \
	src/libexec/searchd/jobs.h \
	src/libexec/searchd/lead.c \
	src/libexec/searchd/lead.h \
	src/libexec/searchd/links.c \
	src/libexec/searchd/links.h \
	src/libexec/searchd/main.c \
	src/libexec/searchd/overlays.c \
	src/libexec/searchd/overlays.h \
	src/libexec/searchd/parts.c \
	src/libexec/searchd/parts.h \
	src/libexec/searchd/pool.c \
	src/libexec/searchd/pool.h \
	src/libexec/searchd/publish.c \
	src/libexec/searchd/publish.h \
	src/libexec/searchd/searchd.c \
	src/libexec/searchd/searchd.h \
	src/libexec/searchd/writer.c \
	src/libexec/searchd/writer.h
src_bulkhead_search_LDADD = src/changes/libchanges.a $(SEARCH_LIBS) $(COMMAND_LIBS) $(SANDBOX_LIBS)
