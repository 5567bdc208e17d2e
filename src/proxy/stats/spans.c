#include "stats/stats.h"

#include <stdio.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/rand.h"

/* At random, because every n-th command of a client that repeats a sequence is always the same. */
static bool is_sampled(void)
{
	static struct rng rng;
	static bool is_seeded;
	const int one_in = proxy.settings.otlp_sample_one_in;

	if (one_in == 0)
		return false;
	if (!is_seeded)
		rng_seed(&rng, clock_mono_ns());
	is_seeded = true;
	return rng_below(&rng, (uint64_t)one_in) == 0;
}

void spans_consider(const struct client *c, const struct command *cmd, uint64_t usec, bool is_error)
{
	const int64_t slow = proxy.settings.slowlog_log_slower_than;
	const bool is_slow = slow >= 0 && usec >= (uint64_t)slow;

	if ((cmd->flags & CMD_INTERNAL) || (!is_slow && !is_sampled()))
		return;
	struct command_span span = { .end_us = clock_real_us(),
				     .duration_us = usec,
				     .client_id = c ? c->public_id : 0,
				     .is_slow = is_slow,
				     .is_error = is_error };
	snprintf(span.command, sizeof(span.command), "%s", cmd->name);
	snprintf(span.peer, sizeof(span.peer), "%s", c ? c->peer : "");
	span_ring_add(&proxy.page->spans, &span);
}
