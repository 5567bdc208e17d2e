/* Tells when the work that began before a hold has ended. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_DRAIN_H
#define BULKHEAD_PROXY_DRAIN_H

#include "control/relay.h"

enum drain_level {
	DRAIN_ADMITTED,   /* the requests from before the last pause have run; reads go on */
	DRAIN_REQUESTS,   /* no request is under way, except to shards that have timed out */
	DRAIN_TO_BLOCKED, /* only searches are left, and blocked commands that their shards know */
	DRAIN_SHARDS,     /* only searches are left, so the shards can be replaced */
	DRAIN_AWAITED, /* only requests to absent shards are left, and no client waits for them */
	DRAIN_LINK,    /* nothing is left, so another process can continue the rings */
};

/* Returns true if the level has been reached. Call it in each turn until then: it also wakes the
 * workers that have quiet requests. */
bool drain(enum drain_level level);

/* Answers RELAY_PAUSE: with nothing once this proxy's earlier requests have run. */
void drain_answer(const struct relay_question *q);
/* The asking proxy's side, for relay_ask_until(). */
bool drain_is_complete(const struct relay_result *r);

#endif
