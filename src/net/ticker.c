#include "bulkhead/net/ticker.h"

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
	t->tick(t->arg);
}

/* Runs before all other callbacks, and in place of on_timer(): ev_timer_again() drops its event. */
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
		ev_set_priority(&t->waking, EV_MAXPRI);
		t->timer.data = t->waking.data = t;
	}
	t->timer.repeat = 1.0 / hz;
	ev_timer_again(t->loop, &t->timer);
}

static void begin_idle(struct ticker *t)
{
	const double period_s = t->timer.repeat;
	ev_now_update(t->loop);
	t->timer.repeat = TICKER_IDLE_MS / 1000.0;
	ev_timer_again(t->loop, &t->timer);
	t->timer.repeat = period_s;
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
