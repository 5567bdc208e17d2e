/* CLIENT PAUSE, and the pause of writes while a shutdown waits for peers.
 *
 * A held client keeps its complete command in its parser and is not read from; when
 * the pause ends, commands run in the order in which they were held.
 *
 * The bakery page says when the pause ends: workers, who neither expire nor evict meanwhile, read
 * it there, and so does the next generation of this slot.
 */
#include "session/pause.h"

#include <ev.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/list.h"
#include "proxy.h"
#include "session/ending.h"
#include "session/session.h"

#define TIMER_MAX_S 3600.0

static struct pause_order current;
static uint64_t asked_ms; /* until when clients want it, at least */
static struct list held = { &held, &held };
static struct ev_timer timer;

static void on_timer(struct ev_loop *loop, struct ev_timer *t, int events);

/* Workers may see the end before the mode is written: they do not look at the mode. */
static void publish(void)
{
	uint64_t until = current.mode == PAUSE_NONE ? 0 : current.until_ms;
	proxy.page->pause_mode = current.mode;
	atomic_store_explicit(&proxy.page->pause_until_ms, until, memory_order_release);
}

static uint64_t now_ms(void)
{
	return clock_mono_ms();
}

static void arm(void)
{
	uint64_t now = now_ms();
	double wait = current.until_ms > now ? (double)(current.until_ms - now) / 1000 : 0;
	ev_timer_stop(proxy.loop, &timer);
	ev_now_update(proxy.loop);
	ev_timer_init(&timer, on_timer, wait < TIMER_MAX_S ? wait : TIMER_MAX_S, 0);
	ev_timer_start(proxy.loop, &timer);
}

static void release_all(void)
{
	while (!list_empty(&held)) {
		struct client *c = list_container(held.next, struct client, waiting);
		pause_forget(c);
		client_wake(c);
	}
}

static void on_timer(struct ev_loop *loop, struct ev_timer *t, int events)
{
	(void)loop;
	(void)t;
	(void)events;
	if (now_ms() < current.until_ms) {
		arm();
		return;
	}
	current = (struct pause_order){ 0 };
	publish();
	release_all();
}

void pause_apply(const struct pause_order *order)
{
	if (order->mode == PAUSE_NONE) {
		if (current.mode == PAUSE_NONE)
			return;
		current.until_ms = asked_ms = 0;
	} else if (order->mode == PAUSE_MIGRATE_END) {
		if (current.mode == PAUSE_NONE || current.until_ms != order->until_ms)
			return; /* it is over, or somebody has made it longer */
		current.until_ms = asked_ms;
	} else {
		bool is_over = current.until_ms <= now_ms();
		uint32_t mode = order->mode == PAUSE_MIGRATE ? PAUSE_WRITE : order->mode;
		if (is_over || mode > current.mode)
			current.mode = mode;
		if (order->until_ms > current.until_ms)
			current.until_ms = order->until_ms;
		if (order->mode != PAUSE_MIGRATE && order->until_ms > asked_ms)
			asked_ms = order->until_ms;
	}
	publish();
	arm();
}

void pause_start(void)
{
	struct pause_order left = { .mode = (uint32_t)proxy.page->pause_mode,
				    .until_ms = atomic_load_explicit(&proxy.page->pause_until_ms,
								     memory_order_relaxed) };
	if (left.until_ms <= now_ms())
		publish();
	else if (left.mode == PAUSE_WRITE || left.mode == PAUSE_ALL)
		pause_apply(&left);
}

bool pause_holds(uint32_t flags)
{
	bool writes = (flags & (CMD_WRITE | CMD_MAY_REPLICATE)) != 0;
	if (writes && proxy.clock->shutdown.is_waiting)
		return true;
	switch ((enum pause_mode)current.mode) {
	case PAUSE_NONE:
		return false;
	case PAUSE_WRITE:
		return writes && now_ms() < current.until_ms;
	case PAUSE_ALL:
		return now_ms() < current.until_ms;
	}
	return false;
}

void pause_hold(struct client *c)
{
	BH_ASSERT(c->wait == WAIT_NONE);
	client_begin_wait(c, WAIT_PAUSED);
	list_append(&held, &c->waiting);
	proxy_stats()->blocked_clients++;
}

void pause_forget(struct client *c)
{
	BH_ASSERT(c->wait == WAIT_PAUSED);
	list_remove(&c->waiting);
	client_end_wait(c, WAIT_PAUSED);
	proxy_stats()->blocked_clients--;
}

void pause_cron(void)
{
	list_each_safe (it, &held) {
		struct client *c = list_container(it, struct client, waiting);
		if ((c->flags & CLIENT_HUNG_UP) || client_has_left(c))
			client_end(c);
	}
	if (current.mode == PAUSE_NONE && !proxy.clock->shutdown.is_waiting)
		release_all();
}

const struct pause_order *pause_current(void)
{
	return &current;
}
