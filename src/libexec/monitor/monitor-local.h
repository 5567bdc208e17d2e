/* What the files of src/libexec/monitor share. */
#ifndef BULKHEAD_LIBEXEC_MONITOR_MONITOR_LOCAL_H
#define BULKHEAD_LIBEXEC_MONITOR_MONITOR_LOCAL_H

#include <stdbool.h>

#include "bulkhead/base/buf.h"

/* ---- http.c ---- */

/* The HTTP server of admin-port, on libmicrohttpd. */

/* Takes the listeners from standard input. Before the sandbox; fatal on failure. */
void http_open(void);

_Noreturn void http_serve(void);

/* ---- report.c ---- */

/* The data of the status page: the latest summary of the node and five minutes of history. */

/* Adds a reading. Call it every MONITOR_SAMPLE_MS. */
void report_sample(const struct buf *metrics);

void report_write_json(struct buf *out);

/* ---- routes.c ---- */

/* What admin-port answers, by path. Independent of the HTTP library. */

struct response {
	unsigned status;
	const char *content_type;
	struct buf body; /* the caller frees it */
};

/* May wait for the supervisor; see monitor_fetch(). */
struct response routes_answer(const char *method, const char *path);

/* ---- statsd.c ---- */

/* Pushes the metrics to a StatsD server over UDP. */

struct statsd {
	const char *address, *prefix, *tags; /* as in the settings */
	unsigned interval_s;
	bool has_tags; /* DogStatsD; otherwise label values are appended to the name */

	/* private */
	int socket;
	struct buf datagram, line;
	int error; /* errno of a send in this round; 0: none */
};

/* Resolves the address. Before the sandbox; fatal on failure. */
void statsd_open(struct statsd *s);

_Noreturn void statsd_run(struct statsd *s);

#endif
