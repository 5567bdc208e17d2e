# monitor: bulkhead-monitor, the only program that links libmicrohttpd.
pkglibexec_PROGRAMS += src/bulkhead-monitor
src_bulkhead_monitor_SOURCES = \
	src/libexec/monitor/http.c \
	src/libexec/monitor/main.c \
	src/libexec/monitor/report.c \
	src/libexec/monitor/routes.c \
	src/libexec/monitor/statsd.c
src_bulkhead_monitor_CPPFLAGS = $(AM_CPPFLAGS) $(MICROHTTPD_CFLAGS) \
	-DPAGE_DIR='"$(top_srcdir)/src/libexec/monitor/page"'
src_bulkhead_monitor_LDADD = src/metrics/libmetrics.a $(SANDBOX_LIBS) $(MICROHTTPD_LIBS)

# routes.c embeds these files, which the compiler's dependency tracking does not see.
MONITOR_PAGE = \
	src/libexec/monitor/page/index.html \
	src/libexec/monitor/page/page.css \
	src/libexec/monitor/page/page.js
EXTRA_DIST += $(MONITOR_PAGE)
$(src_bulkhead_monitor_OBJECTS): $(MONITOR_PAGE)
