# metrics: Prometheus' text format, written and read.
noinst_LIBRARIES += src/metrics/libmetrics.a
src_metrics_libmetrics_a_SOURCES = \
	src/metrics/snapshot.c \
	src/metrics/summary.c
