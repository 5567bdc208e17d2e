/* A worker without work sleeps in its event loop. Meanwhile a proxy may answer a WATCH for it, so
 * whatever wakes it, it first registers such watches (PROTOCOLS 3, "WATCH").
 *
 * A single client that sends pipelines waits for a wake-up in each of them, and leaves a CPU free
 * while it waits. Only for such a client does the worker poll before it sleeps: beside any other,
 * that would take the CPU from someone who needs it (ADR 49). */
#include "worker-local.h"

#include <sched.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/net/spinner.h"
#include "checkpoint/checkpoint.h"
#include "request/request.h"
#include "wal/wal.h"

enum { PIPELINE_RECORDS = 4 };
/* The proxy and the client take their turns before the next pipeline comes. */
enum { POLL_FACTOR = 2 };

static struct spinner spinner;
static struct ev_check waking;

static void set_resting(struct worker *w, uint32_t value)
{
	atomic_store_explicit(&w->page->sleep.resting, value, memory_order_release);
}

static void on_waking(struct ev_loop *loop, struct ev_check *check, int events)
{
	struct worker *w = check->data;
	(void)events;
	ev_check_stop(loop, check);
	set_resting(w, 0);
	atomic_thread_fence(memory_order_seq_cst); /* pairs with quiet_is_resting() */
	serve_early_watches(w);
}

void rest_start(struct worker *w)
{
	set_resting(w, 0);
	ev_check_init(&waking, on_waking);
	ev_set_priority(&waking, EV_MAXPRI);
	waking.data = w;
}

void rest_end(struct worker *w)
{
	if (spinner.state != SPINNER_WORKING)
		spinner_end_wait(&spinner, w->last_ns);
}

static bool has_news(struct worker *w)
{
	return links_have_work(w) || log_has_news(w) || saver_has_news(w) || causal_has_work(w);
}

static bool has_several_clients(const struct worker *w)
{
	for (unsigned i = 0; i < w->proxy_count; i++) {
		if (atomic_load_explicit(&w->proxypages[i]->has_several_clients,
					 memory_order_relaxed))
			return true;
	}
	return false;
}

/* Returns true if work has come. */
static bool poll_for_pipeline(struct worker *w)
{
	const uint64_t limit_ns = (uint64_t)w->settings.spin_usec * 1000 * POLL_FACTOR;
	const unsigned served = w->served;
	w->served = 0;
	if (served < PIPELINE_RECORDS || limit_ns == 0 || has_several_clients(w) ||
	    cluster_mode(&w->settings).holds_replies)
		return false;
	uint64_t now_ns = clock_mono_ns();
	while (spinner_should_poll(&spinner, SPIN_FOR_REQUEST, limit_ns, now_ns)) {
		const uint64_t before_ns = now_ns;
		(void)sched_yield();
		now_ns = clock_mono_ns();
		spinner_note_yield(&spinner, before_ns, now_ns);
		if (has_news(w))
			return true;
	}
	return false;
}

void rest_wait(struct worker *w)
{
	if (poll_for_pipeline(w))
		return;
	sleep_word_begin(&w->page->sleep);
	if (!has_news(w)) {
		/* A staged round is merged before any request. */
		set_resting(w, shardpage_is_in_round(w->page) ? 0 : w->generation + 1);
		ev_check_start(w->loop, &waking);
		ticker_sleep(&w->ticker);
		BH_ASSERT(!ev_is_active(&waking));
	}
	sleep_word_end(&w->page->sleep);
}
