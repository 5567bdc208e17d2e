/* Every condition for "drained" is in this file. Code that keeps a request in a new place must add
 * that place here, or a failover, reshard or restart would go on without it. */
#include "drain.h"

#include <string.h>

#include "holds.h"
#include "multi/transaction.h"
#include "pubsub/pubsub.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "routing/batch.h"
#include "routing/blocked.h"
#include "search/search.h"
#include "session/session.h"

/* Where each request ring ended when the pause began. */
static uint64_t ends[BH_SHARDS_MAX];

/* A shard that is held or past shard-timeout-ms does not count: it may never return. */
static bool have_admitted_run(void)
{
	for (unsigned s = 0; s < proxy.shard_count && holds_stop(HELD_WRITES); s++) {
		struct shard_link *l = &proxy.shards[s];
		(void)request_writer_refresh(&l->writer, 0);
		if (l->in_flight > 0 && l->writer.consumed < ends[s] && !shards_absence(s))
			return false;
	}
	return true;
}

static bool have_requests_ended(void)
{
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		if (proxy.shards[s].in_flight > 0 && !proxy.shards[s].has_timed_out)
			return false;
	}
	if (!again_is_idle() || !group_is_empty())
		return false;
	list_each (it, &proxy.clients) {
		if (transaction_is_about_to_send(list_container(it, struct client, all)))
			return false;
	}
	return true;
}

static bool is_at_rest(const struct client *c)
{
	if (c->wait == WAIT_PARKED && blocked_is_suspended(c) && !holds_stop(HELD_TAKEN_BACK))
		return false; /* its shard has yet to get it back */
	return !c->move && (!c->first || blocked_is_idle(c) || searches_is_awaited(c));
}

static bool are_only_blocked_left(void)
{
	if (proxy.in_flight > 0 || !have_requests_ended() || !audience_is_told() ||
	    !loans_are_returned() || !list_empty(&proxy.woken))
		return false;
	list_each (it, &proxy.clients) {
		if (!is_at_rest(list_container(it, struct client, all)))
			return false;
	}
	return true;
}

bool drain(enum drain_level level)
{
	if (quiet_in_flight() > 0)
		quiet_wake_all();
	switch (level) {
	case DRAIN_ADMITTED:
		return have_admitted_run();
	case DRAIN_REQUESTS:
		return have_requests_ended();
	case DRAIN_TO_BLOCKED:
		return are_only_blocked_left();
	case DRAIN_SHARDS:
		return are_only_blocked_left() && pending_count() <= searches_count();
	case DRAIN_AWAITED:
		return pending_count_awaited(shards_absent()) == 0;
	case DRAIN_LINK:
		return pending_count() == 0 && audience_is_told();
	}
	panic("unknown drain level %d", level);
}

/* ---- CLIENT PAUSE, which replies only when no write can follow ---- */

/* A repeated question is empty, and changes nothing. */
static void take_order(const uint8_t *question, size_t len)
{
	struct pause_order order;
	if (len != sizeof(order))
		return;
	memcpy(&order, question, sizeof(order));
	if (order.mode > PAUSE_MIGRATE_END)
		return;
	group_publish();
	batch_publish();
	for (unsigned s = 0; s < proxy.shard_count; s++)
		ends[s] = proxy.shards[s].writer.tail;
	pause_apply(&order);
}

void drain_answer(const struct relay_question *q)
{
	take_order(q->bytes, q->len);
	if (!drain(DRAIN_ADMITTED))
		buf_append_str(q->answer, "draining");
}

bool drain_is_complete(const struct relay_result *r)
{
	take_order(r->question, r->question_len);
	for (unsigned i = 0; i < r->answer_count; i++) {
		if (r->answers[i].len > 0)
			return false;
	}
	return drain(DRAIN_ADMITTED);
}
