#include "feed/feed.h"

#include <stdarg.h>
#include <stdio.h>

#include "bulkhead/base/log.h"
#include "persist/persist.h"
#include "reply/reply.h"
#include "session/session.h"

static struct link links[FEED_REPLICAS_MAX]; /* by the index of their entries */

/* Takes the host from "host:port" or "[host]:port". */
static void host_of(const struct client *c, char ret[FEED_HOST_MAX])
{
	const char *colon = strrchr(c->peer, ':');
	const int bracket = c->peer[0] == '[';
	if (c->announced_host != NULL || colon == NULL)
		snprintf(ret, FEED_HOST_MAX, "%s", c->announced_host ? c->announced_host : c->peer);
	else
		snprintf(ret, FEED_HOST_MAX, "%.*s", (int)(colon - c->peer) - 2 * bracket,
			 c->peer + bracket);
}

struct link *link_open(struct client *c, const struct psync *request)
{
	char host[FEED_HOST_MAX];
	host_of(c, host);
	struct feed_replica *entry = roster_take(host, request->port);
	if (entry == NULL)
		return NULL;
	struct link *l = &links[entry - proxy.page->feed.replica];
	*l = (struct link){ .client = c,
			    .entry = entry,
			    .request = *request,
			    .keepalive_ms = proxy.mono_ms,
			    .first_request = cuts_state()->sent + 1 };
	/* A reply to one of its commands would corrupt the stream. */
	c->flags |= CLIENT_TAKES_RDB | CLIENT_REPLY_OFF | CLIENT_NO_EVICT;
	client_begin_wait(c, WAIT_ANSWER);
	return l;
}

struct link *link_next(const struct link *l)
{
	for (size_t i = l != NULL ? (size_t)(l - links) + 1 : 0; i < proxy.page->feed.used; i++) {
		if (links[i].client != NULL)
			return &links[i];
	}
	return NULL;
}

struct link *link_of(const struct client *c)
{
	struct link *l = link_next(NULL);
	while (l != NULL && l->client != c)
		l = link_next(l);
	return l;
}

void link_write(struct link *l, const char *text)
{
	buf_append_str(output_tail(&l->client->out), text);
	client_wrote(l->client);
}

void link_close(struct link *l)
{
	struct feed_replica *r = l->entry;
	if (roster_is_loading(r))
		roster_count_failed_sync(r);
	r->is_pinned &= r->state == FEED_ONLINE || l->file.is_sent;
	r->state = FEED_AWAY;
	r->heard_ms = proxy.mono_ms;
	roster_publish();
	export_forget(l->client);
	buf_free(&l->reader.pieces);
	l->client = NULL;
}

void link_drop(struct link *l, const char *format, ...)
{
	struct feed_replica *r = l->entry;
	struct client *c = l->client;
	const bool awaits_reply = r->state < FEED_COPYING;
	char problem[FEED_PROBLEM_MAX];
	va_list ap;
	va_start(ap, format);
	vsnprintf(problem, sizeof(problem), format, ap);
	va_end(ap);
	if (!awaits_reply || strcmp(problem, r->problem) != 0)
		log_warn("replica %s:%u is disconnected: %s", r->host, r->port, problem);
	snprintf(r->problem, sizeof(r->problem), "%s", problem);
	link_close(l);
	if (!awaits_reply) {
		client_close(c);
		return;
	}
	/* After this code a replica logs the text, keeps its data and tries again. */
	buf_printf(output_tail(&c->out), "-NOMASTERLINK %s\r\n", problem);
	client_end_wait(c, WAIT_ANSWER);
	client_end(c);
}

void link_drop_with_feed(struct link *l)
{
	static const char *const causes[FEED_END__COUNT] = {
		[FEED_UNUSED] = "the replication stream was interrupted",
		[FEED_RELOADED] = "there was a reshard or a cold start",
		[FEED_REPLACED] = "a state sync or a peer's flush has replaced a partition",
		[FEED_OVERFLOWED] = "the writes did not fit in the memory for replicas",
		[FEED_RESYNCED] = "this node has replaced its data with its own master's",
	};
	const bool has_new_pages = proxy.shards[0].page->feed.shards == 0;
	uint32_t why = has_new_pages ? FEED_RELOADED : FEED_UNUSED;
	for (unsigned i = 0; i < proxy.shard_count && why == FEED_UNUSED; i++)
		why = proxy.shards[i].page->feed.ended % FEED_END__COUNT;
	l->entry->is_pinned = false;
	l->entry->failed_syncs = 0; /* the replica is not at fault */
	link_drop(l, "%s, so the replica needs a full sync", causes[why]);
}
