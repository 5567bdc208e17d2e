/* OTLP differs from protobuf's JSON mapping in that IDs are hexadecimal and enums are numbers.
 * 64-bit integers are strings in both. RESP carries no trace context, so each span is a root. */
#include "tracer-local.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/json.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/rand.h"

enum { TRACE_ID_BYTES = 16, SPAN_ID_BYTES = 8, SPAN_KIND_SERVER = 2, STATUS_CODE_ERROR = 2 };

static void put_u64(struct buf *out, const char *name, uint64_t value)
{
	char text[24];

	snprintf(text, sizeof(text), "%" PRIu64, value);
	json_put_string(out, name, text);
}

static void put_id(struct buf *out, const char *name, size_t bytes)
{
	uint8_t id[TRACE_ID_BYTES];
	char text[2 * TRACE_ID_BYTES + 1] = "";

	rand_bytes(id, bytes);
	num_format_hex(text, id, bytes);
	json_put_string(out, name, text);
}

static void begin_attribute(struct buf *out, const char *key)
{
	json_begin_object(out, NULL);
	json_put_string(out, "key", key);
	json_begin_object(out, "value");
}

static void end_attribute(struct buf *out)
{
	json_end_object(out);
	json_end_object(out);
}

static void put_text_attribute(struct buf *out, const char *key, const char *value)
{
	begin_attribute(out, key);
	json_put_string(out, "stringValue", value);
	end_attribute(out);
}

static void put_number_attribute(struct buf *out, const char *key, uint64_t value)
{
	begin_attribute(out, key);
	put_u64(out, "intValue", value);
	end_attribute(out);
}

/* "10.0.0.1:5000", "[::1]:5000", or a Unix socket's "/path:0". */
static void put_client(struct buf *out, const struct command_span *span)
{
	char peer[sizeof(span->peer) + 1] = "", *colon;
	uint16_t port;

	memcpy(peer, span->peer, sizeof(span->peer));
	colon = strrchr(peer, ':');
	if (!colon || colon == peer)
		return;
	port = (uint16_t)strtoul(colon + 1, NULL, 10);
	colon[colon[-1] == ']' ? -1 : 0] = '\0';
	put_text_attribute(out, "client.address", peer + (peer[0] == '['));
	if (port != 0)
		put_number_attribute(out, "client.port", port);
	put_number_attribute(out, "bulkhead.client.id", span->client_id);
}

static void put_span(struct buf *out, const struct command_span *span)
{
	char name[sizeof(span->command) + 1] = "";

	for (size_t i = 0; i < sizeof(span->command); i++)
		name[i] = span->command[i] == '|' ? ' ' : (char)toupper((uint8_t)span->command[i]);
	json_begin_object(out, NULL);
	put_id(out, "traceId", TRACE_ID_BYTES);
	put_id(out, "spanId", SPAN_ID_BYTES);
	json_put_string(out, "name", name);
	json_put_int(out, "kind", SPAN_KIND_SERVER);
	put_u64(out, "startTimeUnixNano", (span->end_us - span->duration_us) * 1000);
	put_u64(out, "endTimeUnixNano", span->end_us * 1000);
	json_begin_array(out, "attributes");
	put_text_attribute(out, "db.system.name", "redis");
	put_text_attribute(out, "db.operation.name", name);
	put_text_attribute(out, "bulkhead.reason", span->is_slow ? "slow" : "sampled");
	put_client(out, span);
	json_end_array(out);
	if (span->is_error) {
		json_begin_object(out, "status");
		json_put_int(out, "code", STATUS_CODE_ERROR);
		json_end_object(out);
	}
	json_end_object(out);
}

void otlp_encode(const struct otlp_resource *resource, const struct command_span *spans,
		 size_t count, struct buf *out)
{
	json_begin_object(out, NULL);
	json_begin_array(out, "resourceSpans");
	json_begin_object(out, NULL);
	json_begin_object(out, "resource");
	json_begin_array(out, "attributes");
	put_text_attribute(out, "service.name", resource->service);
	put_text_attribute(out, "service.version", PACKAGE_VERSION);
	put_text_attribute(out, "host.name", resource->host);
	json_end_array(out);
	json_end_object(out);
	json_begin_array(out, "scopeSpans");
	json_begin_object(out, NULL);
	json_begin_object(out, "scope");
	json_put_string(out, "name", "bulkhead");
	json_end_object(out);
	json_begin_array(out, "spans");
	for (size_t i = 0; i < count; i++)
		put_span(out, &spans[i]);
	json_end_array(out);
	json_end_object(out);
	json_end_array(out);
	json_end_object(out);
	json_end_array(out);
	json_end_document(out);
}
