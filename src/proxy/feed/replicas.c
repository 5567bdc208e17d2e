/* Decides when to cut the feed, and supervises the links. Workers ring no doorbell for the feed, so
 * a timer polls their pages while this proxy has a replica, or a client that WAITs for one. */
#include "feed/feed.h"

#include "bulkhead/base/log.h"
#include "reply/reply.h"
#include "routing/routing.h"

#define POLL_S 0.005

enum { KEEPALIVE_MS = 1000, WAIT_CUT_MS = 100 };

static struct ev_timer timer;
static bool is_poll_due;

size_t replicas_held_bytes(const struct client *c)
{
	const struct link *l = link_of(c);
	return l != NULL && l->entry->state != FEED_WAITING
		       ? feed_held_bytes(feed_node(), l->acked.position)
		       : 0;
}

void replicas_add(struct client *c, const struct psync *request)
{
	if (link_open(c, request) == NULL)
		client_errorf(c, "NOMASTERLINK a proxy serves at most %d replicas",
			      FEED_REPLICAS_MAX);
}

void replicas_take_ack(const struct client *c, uint64_t offset, uint64_t durable_offset)
{
	struct link *l = link_of(c);
	if (l != NULL)
		stream_take_ack(l, offset, durable_offset);
}

void replicas_forget(const struct client *c)
{
	struct link *l = link_of(c);
	if (l == NULL)
		return;
	if (roster_is_loading(l->entry) && !proxy.is_stopping) {
		link_drop(l, ROSTER_NOT_LOADED);
		return;
	}
	log_info("the connection to replica %s:%u has ended", l->entry->host, l->entry->port);
	link_close(l);
}

/* The export has its own time limits. */
static bool is_timed(const struct link *l)
{
	if (l->entry->state == FEED_EXPORTING)
		return l->has_instant;
	return l->entry->state != FEED_COPYING || l->file.is_sent;
}

static void supervise(struct link *l)
{
	struct feed_replica *r = l->entry;
	if (l->total_in != l->client->total_in || !is_timed(l))
		r->heard_ms = proxy.mono_ms;
	l->total_in = l->client->total_in;
	if (r->state != FEED_ONLINE && l->file.bytes == 0 &&
	    proxy.mono_ms - l->keepalive_ms >= KEEPALIVE_MS) {
		l->keepalive_ms = proxy.mono_ms;
		link_write(l, "\n");
	}
	if ((proxy.mono_ms - r->heard_ms) / 1000 > (uint64_t)proxy.settings.repl_timeout)
		link_drop(l, "%s within repl-timeout",
			  r->state < FEED_COPYING ? "the shards did not confirm their data"
						  : "the replica sent nothing");
	else if (r->state != FEED_WAITING)
		stream_check_lag(l);
}

static bool is_awaited(const struct proxypage *page)
{
	return proxy.gossip == NULL && page->peer_waits > 0;
}

/* An empty batch serves as the ping. WAIT needs one sooner: it may have counted on the cut for a
 * write that was then rolled back. */
static void request_cut(const struct feed_status *status)
{
	uint64_t period_ms = (uint64_t)proxy.settings.repl_ping_replica_period * 1000;
	for (unsigned i = 0; i < proxy.page_count; i++) {
		if (is_awaited(proxy.pages[i]))
			period_ms = WAIT_CUT_MS;
	}
	if (status->needs_cut || proxy.mono_ms - cuts_state()->last_ms >= period_ms)
		cuts_request(CUTS_CUT);
	else if (status->cuts > cuts_state()->last.cuts)
		cuts_request(CUTS_CONFIRM);
}

static void poll_links(void)
{
	const struct feed_status status = feed_status(feed_node());
	for (struct link *l = link_next(NULL); l != NULL; l = link_next(l)) {
		if (l->entry->state != FEED_WAITING && l->sent.id != status.id)
			link_drop_with_feed(l);
		else
			supervise(l);
		if (l->client != NULL && l->entry->state != FEED_WAITING)
			request_cut(&status);
	}
}

static void on_timer(struct ev_loop *loop, struct ev_timer *w, int events)
{
	(void)loop;
	(void)w;
	(void)events;
	is_poll_due = true;
}

/* Returns false if there is nothing to poll for. */
static bool review_timer(void)
{
	const bool is_needed = link_next(NULL) != NULL ||
			       (is_awaited(proxy.page) && proxy.shards[0].page->feed.id != 0);
	if (is_needed && !ev_is_active(&timer)) {
		ev_timer_init(&timer, on_timer, POLL_S, POLL_S);
		ev_timer_start(proxy.loop, &timer);
	} else if (!is_needed && ev_is_active(&timer)) {
		ev_timer_stop(proxy.loop, &timer);
	}
	return is_needed;
}

bool replicas_step(void)
{
	bool has_sent = false;
	if (!review_timer())
		return false;
	if (is_poll_due || is_awaited(proxy.page))
		poll_links();
	is_poll_due = false;
	for (struct link *l = link_next(NULL); l != NULL; l = link_next(l)) {
		if (l->entry->state != FEED_WAITING &&
		    (l->sent.id != cuts_state()->last.id ||
		     l->sent.id != proxy.shards[0].page->feed.id))
			link_drop_with_feed(l);
		else if (l->entry->state < FEED_COPYING)
			sync_step(l);
		else
			has_sent |= stream_send(l);
	}
	return has_sent;
}

bool replicas_are_behind(void)
{
	for (const struct link *l = link_next(NULL); l != NULL; l = link_next(l)) {
		if (l->entry->state == FEED_ONLINE && l->acked.cuts < feed_status(feed_node()).cuts)
			return true;
	}
	return false;
}
