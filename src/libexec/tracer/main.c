/* bulkhead-tracer: sends the spans that the supervisor gives it to an OpenTelemetry collector
 * (ADR 92). It has no shared memory, and nobody waits for it.
 *
 *   bulkhead-tracer ENDPOINT SERVICE-NAME HEADERS-FILE
 *
 * It keeps fetching spans while the collector is slow or away. Those that do not fit its queue are
 * dropped, and the log says how many.
 */
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/log.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/ipc/monitor.h"

#include "tracer-local.h"

enum {
	QUEUE_SPANS = 16384,
	BATCH_SPANS = 1024,
	BACKOFF_FIRST_MS = 500,
	BACKOFF_MAX_MS = 30000,
	RETRY_AFTER_MAX_S = 300,
	REPORT_EVERY_MS = 60000,
};

struct tracer {
	struct otlp_resource resource;
	struct command_span queue[QUEUE_SPANS];
	size_t queued;
	struct buf batch; /* a retry sends the same bytes, so the collector can spot duplicates */
	size_t batched;   /* spans in it; 0: there is no batch */
	bool is_sending, is_failing;
	uint64_t backoff_ms, dropped;
	uint64_t fetch_due_ms, send_due_ms, report_due_ms; /* monotonic */
};

static void fetch(struct tracer *t)
{
	const struct buf *answer = monitor_fetch_next();
	uint64_t overwritten;
	size_t count, taken;

	t->fetch_due_ms = clock_mono_ms() + SPAN_FETCH_MS;
	if (!answer || answer->len < sizeof(overwritten))
		return;
	memcpy(&overwritten, answer->data, sizeof(overwritten));
	count = (answer->len - sizeof(overwritten)) / sizeof(struct command_span);
	taken = count < QUEUE_SPANS - t->queued ? count : QUEUE_SPANS - t->queued;
	memcpy(t->queue + t->queued, answer->data + sizeof(overwritten),
	       taken * sizeof(struct command_span));
	t->queued += taken;
	t->dropped += overwritten + count - taken;
}

static void send_batch(struct tracer *t)
{
	if (t->batched == 0) {
		t->batched = t->queued < BATCH_SPANS ? t->queued : BATCH_SPANS;
		buf_clear(&t->batch);
		otlp_encode(&t->resource, t->queue, t->batched, &t->batch);
		t->queued -= t->batched;
		memmove(t->queue, t->queue + t->batched, t->queued * sizeof(struct command_span));
	}
	collector_post(&t->batch);
	t->is_sending = true;
}

static void retry_later(struct tracer *t, uint64_t retry_after_s)
{
	const uint64_t asked_s =
		retry_after_s < RETRY_AFTER_MAX_S ? retry_after_s : RETRY_AFTER_MAX_S;
	uint32_t jitter;

	rand_bytes(&jitter, sizeof(jitter));
	t->backoff_ms = t->backoff_ms == 0 ? BACKOFF_FIRST_MS : 2 * t->backoff_ms;
	if (t->backoff_ms > BACKOFF_MAX_MS)
		t->backoff_ms = BACKOFF_MAX_MS;
	t->send_due_ms = clock_mono_ms() + (asked_s > 0 ? asked_s * 1000 : t->backoff_ms / 2) +
			 jitter % (t->backoff_ms / 2);
}

static void take_result(struct tracer *t, const struct collector_result *r)
{
	if (r->why[0] && !t->is_failing)
		log_warn("otlp-endpoint: %s; clients are not affected", r->why);
	if (!r->why[0] && t->is_failing)
		log_info("otlp-endpoint: the collector accepts spans again");
	t->is_failing = r->why[0] != '\0';
	t->is_sending = false;
	if (r->outcome == COLLECTOR_RETRY) {
		retry_later(t, r->retry_after_s);
		return;
	}
	t->dropped += r->outcome == COLLECTOR_REFUSED || r->rejected > t->batched ? t->batched
										  : r->rejected;
	t->batched = 0;
	t->backoff_ms = 0;
}

static void report_dropped(struct tracer *t)
{
	log_warn("otlp-endpoint: %" PRIu64 " spans were dropped; check the collector, or raise "
		 "otlp-sample-one-in",
		 t->dropped);
	t->dropped = 0;
	t->report_due_ms = clock_mono_ms() + REPORT_EVERY_MS;
}

static void step(struct tracer *t)
{
	struct collector_result result;
	uint64_t now_ms;

	if (clock_mono_ms() >= t->fetch_due_ms)
		fetch(t);
	now_ms = clock_mono_ms();
	if (!t->is_sending && t->batched + t->queued > 0 && now_ms >= t->send_due_ms)
		send_batch(t);
	if (t->dropped > 0 && now_ms >= t->report_due_ms)
		report_dropped(t);
	if (collector_wait(now_ms < t->fetch_due_ms ? (int)(t->fetch_due_ms - now_ms) : 0, &result))
		take_result(t, &result);
}

int main(int argc, char **argv)
{
	static struct tracer t;
	static char host[HOST_NAME_MAX + 1];

	log_open("tracer", -1);
	if (argc != 4)
		fatal(EX_USAGE, "this program is started by bulkheadd; see otlp-endpoint");
	(void)gethostname(host, sizeof(host) - 1);
	t.resource = (struct otlp_resource){ .service = argv[2], .host = host };
	collector_open(argv[1], argv[3]);
	for (;;)
		step(&t);
}
