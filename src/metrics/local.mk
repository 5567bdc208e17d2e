# metrics: Prometheus' text format, written and read.
noinst_LIBRARIES += src/metrics/libmetrics.a
src_metrics_libmetrics_a_SOURCES = \
	include/bulkhead/metrics/snapshot.h \
	include/bulkhead/metrics/summary.h \
	src/metrics/snapshot.c \
	src/metrics/summary.c
