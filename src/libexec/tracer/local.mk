# tracer: bulkhead-tracer, which sends spans to an OpenTelemetry collector.
pkglibexec_PROGRAMS += src/bulkhead-tracer
src_bulkhead_tracer_SOURCES = \
	src/libexec/tracer/collector.c \
	src/libexec/tracer/main.c \
	src/libexec/tracer/otlp.c
src_bulkhead_tracer_CPPFLAGS = $(AM_CPPFLAGS) $(CURL_CFLAGS) $(JANSSON_CFLAGS)
src_bulkhead_tracer_LDADD = $(IPC_LIBS) $(CURL_LIBS) $(JANSSON_LIBS)
