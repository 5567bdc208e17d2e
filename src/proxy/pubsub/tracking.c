#include "pubsub/pubsub.h"

#include <string.h>

#include "bulkhead/base/log.h"
#include "session/session.h"

bool tracking_covers_reads(uint32_t options, bool is_said)
{
	bool tracks = (options & TRACKING_ON) && !(options & TRACKING_BCAST);
	if (options & TRACKING_OPTIN)
		tracks &= is_said;
	if (options & TRACKING_OPTOUT)
		tracks &= !is_said;
	return tracks;
}

/* Has what c reads next to be remembered? */
static void decide(struct client *c)
{
	bool tracks = tracking_covers_reads(c->tracking.options, (c->flags & CLIENT_CACHING) != 0);
	c->flags = tracks ? c->flags | CLIENT_TRACKS : c->flags & ~(uint32_t)CLIENT_TRACKS;
}

void tracking_set(struct client *c, uint32_t options, uint64_t redirect)
{
	bool was_on = (c->tracking.options & TRACKING_ON) != 0;
	bool is_on = (options & TRACKING_ON) != 0;
	proxy_stats()->tracking_clients += (uint64_t)((int)is_on - (int)was_on);
	c->tracking.options = options;
	c->tracking.redirect = redirect;
	if (!is_on)
		c->flags &= ~(uint32_t)CLIENT_CACHING;
	decide(c);
}

void tracking_start(struct client *c, const struct tracking_order *order, uint64_t target)
{
	const struct arg all = { (const uint8_t *)"", 0 }; /* every name begins with it */
	bool is_done = true;
	if (!(order->options & TRACKING_BCAST))
		reply_ok(c);
	else if (order->prefix_count == 0)
		is_done = pubsub_subscribe(c, CHANNEL_PREFIX, 1, &all);
	else
		is_done = pubsub_subscribe(c, CHANNEL_PREFIX, order->prefix_count, order->prefixes);
	if (!is_done)
		return;
	tracking_set(c, order->options, target);
	c->tracking.public_redirect = order->redirect;
}

void tracking_stop(struct client *c)
{
	bool has_prefixes = pubsub_count(c, CHANNEL_PREFIX) > 0;
	tracking_set(c, 0, 0);
	if (has_prefixes)
		pubsub_unsubscribe(c, CHANNEL_PREFIX, 0, NULL);
	else
		reply_ok(c);
}

int64_t tracking_redirect(const struct client *c)
{
	return c->tracking.options & TRACKING_ON ? (int64_t)c->tracking.public_redirect : -1;
}

void tracking_close(struct client *c)
{
	tracking_set(c, 0, 0);
}

void tracking_caching(struct client *c)
{
	c->flags |= CLIENT_CACHING;
	decide(c);
}

void tracking_next_command(struct client *c)
{
	const struct command *last = c->last_command;
	if (c->transaction || (last && last->parent == COMMAND_client))
		return;
	c->flags &= ~(uint32_t)CLIENT_CACHING;
	decide(c);
}

void tracking_find_answer(const struct relay_question *q)
{
	uint64_t id;
	if (q->len < sizeof(id)) {
		log_warn("proxy %u sent a client lookup without an id", q->from);
		return;
	}
	memcpy(&id, q->bytes, sizeof(id));
	struct client *c = client_find_public(id);
	if (!c)
		return;
	c->flags |= CLIENT_IS_TARGET;
	c->is_pinned = true;
	buf_append(q->answer, &c->id, sizeof(c->id));
}
