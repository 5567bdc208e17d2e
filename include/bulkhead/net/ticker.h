/* The periodic timer of a proxy or worker, which slows to once a second while the process is idle.
 *
 * A process becomes idle when it has had no work for over a second and nothing waits for a tick.
 * Whatever wakes it then runs a tick first. So state that the tick refreshes is never older than
 * one period when the process uses it. */
#ifndef BULKHEAD_NET_TICKER_H
#define BULKHEAD_NET_TICKER_H

#include <ev.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { TICKER_IDLE_MS = 1000 };

struct ticker {
	/* Set by the owner. */
	struct ev_loop *loop;
	void (*tick)(void *arg);
	/* Returns true if no tick is needed for TICKER_IDLE_MS. Called at most once per tick. */
	bool (*prepare_idle)(void *arg);
	void *arg;
	_Atomic uint32_t *is_idle; /* 1 during the long sleep; for the supervisor */

	struct ev_timer timer;
	struct ev_check waking;
	uint64_t ticked_ms;
	unsigned quiet_ms; /* in ticks without work */
	bool has_ticked;   /* the timer has expired since the last sleep began */
};

/* Starts the timer, or changes its rate. */
void ticker_start(struct ticker *t, unsigned hz);
/* Blocks until the loop has an event or a tick is due, and runs the callbacks. */
void ticker_sleep(struct ticker *t);
/* For an event that recurs within 150 ms. Runs the tick if it is nearly due, and postpones the
 * timer beyond the next such event, so that ticks take no wake-ups of their own. Does nothing at
 * more than ten ticks a second. */
void ticker_follow(struct ticker *t);

static inline void ticker_note_work(struct ticker *t)
{
	t->quiet_ms = 0;
}

#endif
