/* A search waits until the indexes have all earlier writes, which never happens if peers write
 * faster. So the worker reads from gossip by the rule that proxies apply to clients.
 *
 * A node without searches never pauses, and so keeps its copy current. Each pause is bounded,
 * because the channel also carries the commits that a search's own cut may be waiting for. */
#include "worker-local.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/ipc/searchpage.h"

enum { PAUSE_MS_MAX = 250 };
#define POLL_SECONDS 0.002

static struct ev_timer timer;
static uint64_t until_ms;

static bool are_searches_waiting(const struct worker *w)
{
	const struct searchpage *page = w->search_page;
	const uint64_t now_ms = clock_mono_ms();
	return page && (page->held_until_ms > now_ms ||
			(w->page->search.throttled_until_ms > now_ms && page->requests_active > 0));
}

static void on_timer(struct ev_loop *loop, struct ev_timer *t, int events)
{
	struct worker *w = t->data;
	(void)events;
	if (clock_mono_ms() < until_ms && are_searches_waiting(w))
		return;
	ev_timer_stop(loop, t);
	if (w->replication.is_connected)
		ev_io_start(loop, &w->replication.channel);
}

bool peer_throttle_pause(struct worker *w, uint64_t tail)
{
	if (w->page->search.tail == tail || !w->replication.is_connected ||
	    !are_searches_waiting(w))
		return false;
	until_ms = clock_mono_ms() + PAUSE_MS_MAX;
	ev_io_stop(w->loop, &w->replication.channel);
	ev_timer_stop(w->loop, &timer);
	ev_timer_init(&timer, on_timer, POLL_SECONDS, POLL_SECONDS);
	timer.data = w;
	ev_timer_start(w->loop, &timer);
	return true;
}
