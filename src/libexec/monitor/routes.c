#include "routes.h"

#include <stdbool.h>

#include "bulkhead/ipc/monitor.h"
#include "bulkhead/metrics/snapshot.h"

#include "report.h"

#define PLAIN_TEXT "text/plain; charset=utf-8"

enum { OK = 200, NOT_FOUND = 404, METHOD_NOT_ALLOWED = 405, UNAVAILABLE = 503 };

/* Defines `symbol` as the NUL-terminated contents of a file in page/. */
#define EMBED(symbol, file) \
	extern const char symbol[]; \
	__asm__(".pushsection .rodata\n" #symbol ": .incbin \"" PAGE_DIR "/" file "\"\n" \
		".byte 0\n.popsection")

EMBED(page_html, "index.html");
EMBED(page_css, "page.css");
EMBED(page_js, "page.js");

static unsigned write_metrics(const struct buf *metrics, struct buf *body)
{
	buf_append(body, metrics->data, metrics->len);
	return OK;
}

static unsigned write_report(const struct buf *metrics, struct buf *body)
{
	(void)metrics;
	report_write_json(body);
	return OK;
}

static unsigned write_live(const struct buf *metrics, struct buf *body)
{
	(void)metrics;
	buf_append_str(body, "ok\n");
	return OK;
}

/* Succeeds if `gauge` is 1. The body is the node's state and its health conditions. */
static unsigned write_probe(const struct buf *metrics, const char *gauge, struct buf *body)
{
	char state[SAMPLE_NAME_MAX], severity[SAMPLE_NAME_MAX], text[SAMPLE_VALUE_MAX];
	struct snapshot s = { 0 };
	bool is_good;

	snapshot_parse(&s, metrics->data, metrics->len);
	sample_label(snapshot_next(&s, "state_info", NULL), "state", state, sizeof(state));
	buf_printf(body, "%s\n", state);
	for (const struct sample *c = NULL; (c = snapshot_next(&s, "health_condition_info", c));) {
		sample_label(c, "severity", severity, sizeof(severity));
		sample_label(c, "text", text, sizeof(text));
		buf_printf(body, "%s%s\n", strcmp(severity, "warning") == 0 ? "warning: " : "",
			   text);
	}
	is_good = snapshot_value(&s, gauge) > 0;
	snapshot_fini(&s);
	return is_good ? OK : UNAVAILABLE;
}

static unsigned write_ready(const struct buf *metrics, struct buf *body)
{
	return write_probe(metrics, "ready", body);
}

static unsigned write_healthy(const struct buf *metrics, struct buf *body)
{
	return write_probe(metrics, "healthy", body);
}

static unsigned write_primary(const struct buf *metrics, struct buf *body)
{
	struct snapshot s = { 0 };
	bool is_primary;

	snapshot_parse(&s, metrics->data, metrics->len);
	is_primary = snapshot_value(&s, "primary") > 0;
	snapshot_fini(&s);
	buf_append_str(body, is_primary ? "primary\n"
					: "not the primary; see bulkheadctl cluster status\n");
	return is_primary ? OK : UNAVAILABLE;
}

static const struct route {
	const char *path, *content_type;
	const char *content; /* NULL: write() makes it, and returns the status */
	unsigned (*write)(const struct buf *metrics, struct buf *body);
} routes[] = {
	{ "/", "text/html; charset=utf-8", page_html, NULL },
	{ "/page.css", "text/css; charset=utf-8", page_css, NULL },
	{ "/page.js", "text/javascript; charset=utf-8", page_js, NULL },
	{ "/page.json", "application/json", NULL, write_report },
	{ "/metrics", "text/plain; version=0.0.4; charset=utf-8", NULL, write_metrics },
	{ "/livez", PLAIN_TEXT, NULL, write_live },
	{ "/readyz", PLAIN_TEXT, NULL, write_ready },
	{ "/healthz", PLAIN_TEXT, NULL, write_healthy },
	{ "/primary", PLAIN_TEXT, NULL, write_primary },
};

static struct response fixed(unsigned status, const char *content_type, const char *text)
{
	struct response r = { .status = status, .content_type = content_type };

	buf_append_str(&r.body, text);
	return r;
}

static struct response follow(const struct route *route)
{
	struct response r = { .content_type = route->content_type };
	const struct buf *metrics;

	if (route->content)
		return fixed(OK, route->content_type, route->content);
	metrics = monitor_fetch();
	if (!metrics)
		return fixed(UNAVAILABLE, PLAIN_TEXT, "the supervisor does not answer\n");
	r.status = route->write(metrics, &r.body);
	return r;
}

struct response routes_answer(const char *method, const char *path)
{
	if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
		return fixed(METHOD_NOT_ALLOWED, PLAIN_TEXT, "read-only: use GET or HEAD\n");
	for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++) {
		if (strcmp(path, routes[i].path) == 0)
			return follow(&routes[i]);
	}
	return fixed(NOT_FOUND, PLAIN_TEXT,
		     "not found; try /, /metrics, /livez, /readyz, /healthz or /primary\n");
}
