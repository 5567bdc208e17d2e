/* Starts each monitor, answers its requests for metrics (ipc/monitor.h), and replaces it when it
 * exits or stops asking. A monitor reads from the network, so it is not trusted: the content of a
 * request is ignored, answers are rate-limited, and at most one is buffered. */
#include <errno.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bulkhead/base/log.h"
#include "bulkhead/ipc/monitor.h"
#include "bulkhead/supervisor/service.h"

#include "report-local.h"

enum { SILENCE_MIN_MS = 2000 };

static struct monitor {
	const struct node *node;
	enum service_id id;
	ev_io reader, writer;
	ev_timer pause;
	struct buf answer;
	size_t sent; /* of the answer */
} monitors[SERVICE_OTLP - SERVICE_HTTP + 1];

/* ---- the proxies' spans (ipc/spans.h) ---- */

static uint64_t next_span[BH_PROXIES_MAX]; /* the first that was not read yet */

/* Skips the proxies' present spans, which an earlier supervisor has passed on. */
static void spans_open(const struct node *node)
{
	for (uint32_t i = 0; i < node->proxies; i++)
		next_span[i] = atomic_load(&node->proxy_page[i]->spans.count);
}

/* Returns how many were overwritten. Whatever the proxy claims, at most one ring is copied. */
static uint64_t read_ring(const struct span_ring *ring, uint64_t *from, struct buf *out)
{
	const uint64_t end = atomic_load_explicit(&ring->count, memory_order_acquire);
	const uint64_t count = end > *from ? end - *from : 0;
	uint64_t lost = count;

	for (uint64_t n = end - (count < SPAN_RING_SLOTS ? count : SPAN_RING_SLOTS); n < end; n++) {
		const struct command_span span = ring->slot[n % SPAN_RING_SLOTS];

		if (n >= span_ring_oldest(ring)) {
			buf_append(out, &span, sizeof(span));
			lost--;
		}
	}
	*from = end;
	return lost;
}

/* Writes the answer to one request of bulkhead-tracer. */
static void spans_write(const struct node *node, struct buf *out)
{
	const size_t at = out->len;
	uint64_t lost = 0;

	buf_append(out, &lost, sizeof(lost));
	for (uint32_t i = 0; i < node->proxies; i++)
		lost += read_ring(&node->proxy_page[i]->spans, &next_span[i], out);
	memcpy(out->data + at, &lost, sizeof(lost));
}

/* ---- the feed: reader, then writer, then pause ---- */

static void on_pause(struct ev_loop *loop, ev_timer *w, int events)
{
	struct monitor *m = w->data;

	(void)events;
	ev_io_start(loop, &m->reader);
}

static void on_writable(struct ev_loop *loop, ev_io *w, int events)
{
	struct monitor *m = w->data;
	ssize_t n = send(w->fd, m->answer.data + m->sent, m->answer.len - m->sent, MSG_NOSIGNAL);

	(void)events;
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n >= 0 && (m->sent += (size_t)n) < m->answer.len)
		return;
	ev_io_stop(loop, w);
	ev_timer_set(&m->pause, MONITOR_PAUSE_MS / 1000.0, 0);
	ev_timer_start(loop, &m->pause);
}

static void on_request(struct ev_loop *loop, ev_io *w, int events)
{
	struct monitor *m = w->data;
	uint32_t len = 0;
	char byte;
	ssize_t n = recv(w->fd, &byte, 1, 0);

	(void)events;
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	ev_io_stop(loop, w);
	if (n <= 0)
		return; /* it exits, or is killed for its silence */
	service_note_alive(m->id);
	buf_clear(&m->answer);
	buf_append(&m->answer, &len, sizeof(len));
	if (m->id == SERVICE_OTLP)
		spans_write(m->node, &m->answer);
	else
		exposition_write_samples(m->node, &m->answer);
	len = (uint32_t)(m->answer.len - sizeof(len));
	memcpy(m->answer.data, &len, sizeof(len));
	m->sent = 0;
	ev_io_start(loop, &m->writer);
}

/* ---- the process ---- */

static bool is_wanted(const struct service *service)
{
	const struct settings *s = &service->node->settings;

	if (service->id == SERVICE_HTTP)
		return s->admin_port != 0;
	return (service->id == SERVICE_STATSD ? s->statsd_address : s->otlp_endpoint)[0] != '\0';
}

static int spawn(const struct service *service, int *ret_feed)
{
	const struct settings *s = &service->node->settings;
	const bool is_http = service->id == SERVICE_HTTP;
	char format[SETTINGS_VALUE_MAX];
	const struct launch monitor = {
		.args = { service_row(service->id)->name, s->sandbox ? "sandbox" : "no-sandbox",
			  is_http ? NULL : s->statsd_address, DECIMAL(s->statsd_interval), format,
			  s->statsd_prefix, s->statsd_tags },
		.in = is_http ? FD_ADMIN_PORT : FD_NO_PORT,
		.extra = FD_LINK,
		.ret_link = ret_feed
	};
	const struct launch tracer = { .args = { s->otlp_endpoint, s->otlp_service_name,
						 s->otlp_headers_file },
				       .in = FD_NO_PORT,
				       .extra = FD_LINK,
				       .ret_link = ret_feed };

	settings_get(s, SETTING_ID_statsd_format, format);
	return service_spawn(service->node, service->id,
			     service->id == SERVICE_OTLP ? &tracer : &monitor);
}

static int start(const struct service *s)
{
	struct monitor *m = &monitors[s->id - SERVICE_HTTP];
	int feed;

	if (s->id == SERVICE_OTLP && !m->node)
		spans_open(s->node);
	*m = (struct monitor){ .node = s->node, .id = s->id };
	const int err = spawn(s, &feed);

	if (err != 0)
		return err;
	ev_io_init(&m->reader, on_request, feed, EV_READ);
	ev_io_init(&m->writer, on_writable, feed, EV_WRITE);
	ev_init(&m->pause, on_pause);
	m->reader.data = m->writer.data = m->pause.data = m;
	ev_io_start(s->node->loop, &m->reader);
	log_info("monitor (%s): started pid %d", service_row(s->id)->name, (int)s->pid);
	return 0;
}

static uint32_t silence_ms(const struct service *service)
{
	const struct settings *s = &service->node->settings;
	const int period_ms =
		service->id == SERVICE_STATSD ? s->statsd_interval * 1000 : MONITOR_SAMPLE_MS;

	return (uint32_t)(period_ms + MAX(s->worker_stall_ms, SILENCE_MIN_MS));
}

static void on_death(const struct service *s)
{
	struct monitor *m = &monitors[s->id - SERVICE_HTTP];

	if (!s->was_asked)
		log_warn("monitor (%s): ended with %s; restarting it, clients are not affected",
			 service_row(s->id)->name, service_ending(s));
	ev_io_stop(s->node->loop, &m->reader);
	ev_io_stop(s->node->loop, &m->writer);
	ev_timer_stop(s->node->loop, &m->pause);
	close(m->reader.fd);
	buf_free(&m->answer);
}

const struct service_calls monitor_calls = {
	.is_wanted = is_wanted, .start = start, .silence_ms = silence_ms, .on_exit = on_death
};
