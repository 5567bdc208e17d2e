/* Clients are chosen as they get a reply. That favours those that cause the load, catches a
 * consumer between two blocking commands, and hides the move in the client's own round trip. A
 * chosen client is frozen until its requests have been answered, so its commands keep their order.
 *
 * An order covers only the clients that were here when it came. One that arrives later stays until
 * the next order, because the supervisor has not seen its load here.
 *
 * A failed transfer ends the order, so a stopped supervisor or target delays few clients, and those
 * only once.
 */
#include "handover/handover.h"

#include <sys/param.h>

#include "routing/blocked.h"
#include "session/session.h"

#define POLL_S 0.001

enum {
	ORDER_MS = 2500, /* the supervisor repeats an order that is still needed */
	ACTIVE_MS = 250,
	AGE_MS_MIN = 100, /* a connection for one request is not worth moving */
	DRAIN_MS = 20,
};

static struct {
	unsigned target;
	uint64_t count;       /* of clients that are still to move */
	uint64_t last_client; /* the highest id that it covers */
	uint64_t until_ms;
	bool wants_idle;
} order;

static struct lane {
	enum { LANE_FREE, LANE_DRAINING, LANE_OFFERED } state;
	uint64_t client, deadline_ms; /* while it drains */
} lanes[TRANSFER_LANES];

/* Active while a lane is in use, because a target rings no doorbell. */
static struct ev_timer poll_timer;

/* Returns true if the record holds all the state that c has once it is answered. */
static bool is_movable(const struct client *c)
{
	const uint32_t unfit = CLIENT_CLOSE_AFTER_REPLY | CLIENT_MONITOR | CLIENT_BARRIER |
			       CLIENT_TAKES_RDB | CLIENT_OVERFLOWED | CLIENT_HUNG_UP;

	if (c->tls || c->is_sentinel || c->user == &loader_user || c->is_pinned)
		return false;
	if (c->wait != WAIT_NONE || (c->flags & unfit) || c->is_muted || c->has_sent_all ||
	    c->is_unreachable || ev_is_active(&c->writer))
		return false;
	if (c->pubsub || c->tracking.options != 0 || c->transaction || c->watch.shards != 0 ||
	    c->watch.has_failed)
		return false;
	return !c->is_holding && !c->speculation.is_active && !blocked_is_suspended(c) &&
	       c->parser.big_count == 0 && c->in.len - c->in_at <= TRANSFER_INPUT_MAX;
}

static bool is_answered(const struct client *c)
{
	return !c->first && !c->answering && output_bytes(&c->out) == 0;
}

/* Freezes c if it can move. Returns false if no further client can be chosen now. */
static bool choose(struct client *c)
{
	struct lane *l = lanes;

	while (l < lanes + TRANSFER_LANES && l->state != LANE_FREE)
		l++;
	if (l == lanes + TRANSFER_LANES)
		return false;
	if ((c->flags & CLIENT_FROZEN) || c->id > order.last_client || !is_movable(c) ||
	    proxy.mono_ms - c->created_ms < AGE_MS_MIN)
		return true;
	*l = (struct lane){ LANE_DRAINING, c->id, proxy.mono_ms + DRAIN_MS };
	c->flags |= CLIENT_FROZEN;
	client_update_reader(c);
	if (!ev_is_active(&poll_timer)) {
		ev_timer_init(&poll_timer, proxy_only_wake, POLL_S, POLL_S);
		ev_timer_start(proxy.loop, &poll_timer);
	}
	return --order.count > 0;
}

static bool may_choose(void)
{
	return order.count > 0 && proxy.mono_ms < order.until_ms && !proxy.is_stopping &&
	       proxy.settings.proxy_balance != PROXY_BALANCE_SPREAD &&
	       transfer_is_possible(order.target);
}

void shed_choose(void)
{
	if (!may_choose())
		return;
	list_each (it, &proxy.dirty) {
		if (!choose(list_container(it, struct client, dirty)))
			return;
	}
}

static void choose_idle(void)
{
	if (!order.wants_idle || !may_choose())
		return;
	list_each (it, &proxy.clients) {
		struct client *c = list_container(it, struct client, all);

		if (is_answered(c) && !choose(c))
			return;
	}
	order.wants_idle = false;
}

static void drain(struct lane *l)
{
	struct client *c = client_find(l->client);
	const bool may_go =
		c && is_movable(c) && !proxy.is_stopping && transfer_is_possible(order.target);

	if (may_go && is_answered(c)) {
		transfer_offer((unsigned)(l - lanes), c, order.target);
		l->state = LANE_OFFERED;
	} else if (!may_go || proxy.mono_ms >= l->deadline_ms) {
		l->state = LANE_FREE;
		if (!c)
			return;
		c->flags &= ~(uint32_t)CLIENT_FROZEN;
		client_wake(c);
	}
}

static void step_lanes(void)
{
	bool is_any_used = false;

	for (unsigned i = 0; i < TRANSFER_LANES; i++) {
		if (lanes[i].state == LANE_DRAINING)
			drain(&lanes[i]);
		const enum transfer_result result = transfer_poll(i);

		if (result == TRANSFER_FAILED)
			order.count = 0;
		if (result != TRANSFER_OPEN && lanes[i].state == LANE_OFFERED)
			lanes[i].state = LANE_FREE;
		is_any_used |= lanes[i].state != LANE_FREE;
	}
	if (!is_any_used)
		ev_timer_stop(proxy.loop, &poll_timer);
}

void shed_step(void)
{
	if (ev_is_active(&poll_timer))
		step_lanes();
	choose_idle();
}

void shed_begin(const struct balance_order *next)
{
	uint64_t clients = 0;

	order.count = 0;
	if (next->share == 0)
		return;
	proxy_read_clocks();
	order.target = next->target;
	order.until_ms = proxy.mono_ms + ORDER_MS;
	order.wants_idle = next->share == BALANCE_ALL;
	list_each (it, &proxy.clients) {
		const struct client *c = list_container(it, struct client, all);

		clients += order.wants_idle || proxy.mono_ms - c->active_ms < ACTIVE_MS;
		order.last_client = MAX(order.last_client, c->id);
	}
	/* One of two clients goes to a nearly idle target, but a single one stays. */
	order.count = (clients * next->share + BALANCE_ALL / 4) / BALANCE_ALL;
}

void shed_stop(void)
{
	transfer_settle();
	step_lanes();
}
