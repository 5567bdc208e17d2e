/* Spans in the JSON encoding of OTLP. No I/O. */
#ifndef BULKHEAD_LIBEXEC_TRACER_OTLP_H
#define BULKHEAD_LIBEXEC_TRACER_OTLP_H

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/spans.h"

struct otlp_resource {
	const char *service, *host;
};

/* Writes an ExportTraceServiceRequest to the empty buffer. Each span gets new random IDs. */
void otlp_encode(const struct otlp_resource *resource, const struct command_span *spans,
		 size_t count, struct buf *out);

#endif
