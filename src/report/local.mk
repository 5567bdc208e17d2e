# report: health, metrics and status. Part of bulkheadd.
src_supervisor_libsupervisor_a_SOURCES += \
	src/report/cluster_status.c \
	src/report/figure_formats.c \
	src/report/figures.c \
	src/report/health/health.c \
	src/report/health/readiness.c \
	src/report/health/restore_watch.c \
	src/report/health/saturation.c \
	src/report/health/watch.c \
	src/report/metrics/colocate_advice.c \
	src/report/metrics/colocate_hint.c \
	src/report/metrics/cross_shard_report.c \
	src/report/metrics/exposition.c \
	src/report/metrics/hotkeys.c \
	src/report/metrics/key_families.c \
	src/report/monitor.c \
	src/report/search_report.c \
	src/report/slot_report.c \
	src/report/status.c
