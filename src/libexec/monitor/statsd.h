/* Pushes the metrics to a StatsD server over UDP. */
#ifndef BULKHEAD_LIBEXEC_MONITOR_STATSD_H
#define BULKHEAD_LIBEXEC_MONITOR_STATSD_H

#include <stdbool.h>

#include "bulkhead/base/buf.h"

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
