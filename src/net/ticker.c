#include "bulkhead/net/ticker.h"

#include "bulkhead/base/clock.h"

/* Long enough for the jobs that follow a second after work: the WAL's sync, returning buffers. */
enum { QUIET_MS = 1200 };

static void on_timer(struct ev_loop *loop, struct ev_timer *timer, int events)
{
	(void)loop;
	(void)events;
	struct ticker *t = timer->data;
	if (t->quiet_ms < QUIET_MS)
		t->quiet_ms += (unsigned)(timer->repeat * 1000);
	t->has_ticked = true;
	t->ticked_ms = clock_mono_ms();
	t->tick(t->arg);
}

/* Runs before ordinary callbacks, and in place of on_timer(): ev_timer_again() drops its event. */
static void on_waking(struct ev_loop *loop, struct ev_check *check, int events)
{
	(void)events;
	struct ticker *t = check->data;
	atomic_store_explicit(t->is_idle, 0, memory_order_relaxed);
	t->has_ticked = ev_is_pending(&t->timer);
	ev_check_stop(loop, check);
	ev_timer_again(loop, &t->timer);
	t->tick(t->arg);
}

void ticker_start(struct ticker *t, unsigned hz)
{
	if (t->timer.data == NULL) {
		ev_init(&t->timer, on_timer);
		ev_check_init(&t->waking, on_waking);
		ev_set_priority(&t->waking, EV_MAXPRI - 1);
		t->timer.data = t->waking.data = t;
	}
	t->timer.repeat = 1.0 / hz;
	ev_timer_again(t->loop, &t->timer);
}

static void postpone(struct ticker *t, unsigned ms)
{
	const double period_s = t->timer.repeat;
	t->timer.repeat = ms / 1000.0;
	ev_timer_again(t->loop, &t->timer);
	t->timer.repeat = period_s;
}

void ticker_follow(struct ticker *t)
{
	enum { PERIOD_MIN_MS = 100, EARLY_MS = 25, PATIENCE_MS = 180 };
	const unsigned period_ms = (unsigned)(t->timer.repeat * 1000 + 0.5);
	if (period_ms < PERIOD_MIN_MS)
		return;
	if (clock_mono_ms() - t->ticked_ms + EARLY_MS >= period_ms)
		on_timer(t->loop, &t->timer, 0);
	postpone(t, period_ms > PATIENCE_MS ? period_ms : PATIENCE_MS);
}

static void begin_idle(struct ticker *t)
{
	ev_now_update(t->loop);
	postpone(t, TICKER_IDLE_MS);
	ev_check_start(t->loop, &t->waking);
	atomic_store_explicit(t->is_idle, 1, memory_order_relaxed);
}

void ticker_sleep(struct ticker *t)
{
	if (t->has_ticked && t->quiet_ms >= QUIET_MS) {
		if (t->prepare_idle(t->arg))
			begin_idle(t);
		else
			ticker_note_work(t);
	}
	t->has_ticked = false;
	ev_run(t->loop, EVRUN_ONCE);
}
