#include "monitor-local.h"

#include "bulkhead/ipc/monitor.h"
#include "bulkhead/metrics/snapshot.h"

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

static unsigned write_metrics(const struct snapshot *metrics, struct buf *body)
{
	snapshot_write_text(metrics, body);
	return OK;
}

static unsigned write_report(const struct snapshot *metrics, struct buf *body)
{
	(void)metrics;
	report_write_json(body);
	return OK;
}

static unsigned write_live(const struct snapshot *metrics, struct buf *body)
{
	(void)metrics;
	buf_append_str(body, "ok\n");
	return OK;
}

/* Succeeds if `gauge` is 1. The body is the node's state and its health conditions. */
static unsigned write_probe(const struct snapshot *metrics, const char *gauge, struct buf *body)
{
	char state[SAMPLE_VALUE_MAX], severity[SAMPLE_VALUE_MAX], text[SAMPLE_VALUE_MAX];

	sample_label(snapshot_next(metrics, "state_info", NULL), "state", state, sizeof(state));
	buf_printf(body, "%s\n", state);
	for (const struct sample *c = NULL;
	     (c = snapshot_next(metrics, "health_condition_info", c));) {
		sample_label(c, "severity", severity, sizeof(severity));
		sample_label(c, "text", text, sizeof(text));
		buf_printf(body, "%s%s\n", strcmp(severity, "warning") == 0 ? "warning: " : "",
			   text);
	}
	return snapshot_value(metrics, gauge) > 0 ? OK : UNAVAILABLE;
}

static unsigned write_ready(const struct snapshot *metrics, struct buf *body)
{
	return write_probe(metrics, "ready", body);
}

static unsigned write_healthy(const struct snapshot *metrics, struct buf *body)
{
	return write_probe(metrics, "healthy", body);
}

static unsigned write_primary(const struct snapshot *metrics, struct buf *body)
{
	const bool is_primary = snapshot_value(metrics, "primary") > 0;

	buf_append_str(body, is_primary ? "primary\n"
					: "not the primary; see bulkheadctl cluster status\n");
	return is_primary ? OK : UNAVAILABLE;
}

static const struct route {
	const char *path, *content_type;
	const char *content; /* NULL: write() makes it, and returns the status */
	unsigned (*write)(const struct snapshot *metrics, struct buf *body);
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
	struct snapshot metrics = { 0 };
	const struct buf *records;

	if (route->content)
		return fixed(OK, route->content_type, route->content);
	records = monitor_fetch();
	if (!records)
		return fixed(UNAVAILABLE, PLAIN_TEXT, "the supervisor does not answer\n");
	snapshot_load(&metrics, records->data, records->len);
	r.status = route->write(&metrics, &r.body);
	snapshot_fini(&metrics);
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
