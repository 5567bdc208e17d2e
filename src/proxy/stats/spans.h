/* Records slow and sampled commands for otlp-endpoint (ipc/spans.h). */
#ifndef BULKHEAD_PROXY_STATS_SPANS_H
#define BULKHEAD_PROXY_STATS_SPANS_H

#include "proxy.h"

void spans_consider(const struct client *c, const struct command *cmd, uint64_t usec,
		    bool is_error);

/* A command has ended after running for `usec`. `c` is NULL if its client is gone. */
static inline void spans_note(const struct client *c, const struct command *cmd, uint64_t usec,
			      bool is_error)
{
	if (proxy.settings.otlp_endpoint[0] != '\0')
		spans_consider(c, cmd, usec, is_error);
}

#endif
