#include "holds.h"

#include "bulkhead/base/clock.h"
#include "proxy.h"

#define TIMER_MAX_S 3600.0

struct holds holds;

static struct ev_timer timer; /* for the first deadline */
static void (*watcher)(void);

static void on_timer(struct ev_loop *loop, struct ev_timer *t, int events);

/* Ends the holds whose time is over, and adds up the others. */
static void review(void)
{
	const uint64_t now_ms = clock_mono_ms();
	uint64_t first_ms = HOLD_UNTIL_ENDED;
	holds.held = 0;
	for (struct hold *h = holds.of; h < holds.of + HOLD_PURPOSES; h++) {
		if (h->held == 0 || h->until_ms <= now_ms)
			*h = (struct hold){ 0 };
		else if (h->until_ms < first_ms)
			first_ms = h->until_ms;
		holds.held |= h->held;
	}
	ev_timer_stop(proxy.loop, &timer);
	if (first_ms != HOLD_UNTIL_ENDED) {
		const double wait_s = (double)(first_ms - now_ms) / 1000;
		ev_now_update(proxy.loop);
		ev_timer_init(&timer, on_timer, wait_s < TIMER_MAX_S ? wait_s : TIMER_MAX_S, 0);
		ev_timer_start(proxy.loop, &timer);
	}
	if (watcher)
		watcher();
}

static void on_timer(struct ev_loop *loop, struct ev_timer *t, int events)
{
	(void)loop;
	(void)t;
	(void)events;
	review();
}

void hold_set(enum hold_purpose purpose, unsigned held, uint64_t until_ms)
{
	holds.of[purpose] = (struct hold){ held, until_ms };
	review();
}

void holds_watch(void (*on_change)(void))
{
	watcher = on_change;
}
