/* What the files of src/libexec/tracer share. */
#ifndef BULKHEAD_LIBEXEC_TRACER_TRACER_LOCAL_H
#define BULKHEAD_LIBEXEC_TRACER_TRACER_LOCAL_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/spans.h"

/* ---- collector.c ---- */

/* One OTLP/HTTP request at a time, without blocking. */

struct collector_result {
	enum { COLLECTOR_ACCEPTED, COLLECTOR_RETRY, COLLECTOR_REFUSED } outcome;
	uint64_t rejected;      /* spans of an accepted request */
	uint64_t retry_after_s; /* 0: the collector did not say */
	char why[320];          /* empty after a full success */
};

/* The arguments are the settings otlp-endpoint and otlp-headers-file. Fatal on failure. */
void collector_open(const char *endpoint, const char *headers_file);

/* Begins a request. The body must stay unchanged until it has ended. */
void collector_post(const struct buf *body);

/* Works on the request, or sleeps, for at most `timeout_ms`. True if the request has ended. */
bool collector_wait(int timeout_ms, struct collector_result *ret);

/* ---- otlp.c ---- */

/* Spans in the JSON encoding of OTLP. No I/O. */

struct otlp_resource {
	const char *service, *host;
};

/* Writes an ExportTraceServiceRequest to the empty buffer. Each span gets new random IDs. */
void otlp_encode(const struct otlp_resource *resource, const struct command_span *spans,
		 size_t count, struct buf *out);

#endif
