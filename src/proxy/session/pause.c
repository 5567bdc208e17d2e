/* The holds that clients see as a pause: CLIENT PAUSE, MIGRATE, and a shutdown that waits for
 * peers.
 *
 * A held client keeps its complete command in its parser and is not read from; when
 * the pause ends, commands run in the order in which they were held.
 *
 * The bakery page says when the pause ends: workers, who neither expire nor evict meanwhile, read
 * it there, and so does the next generation of this slot.
 */
#include "session/session.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/list.h"
#include "holds.h"

static struct pause_order current; /* what orders have set, together */
static struct list held = { &held, &held };

/* Workers may see the end before the mode is written: they do not look at the mode. */
static void publish(void)
{
	const struct hold *asked = &holds.of[HOLD_CLIENT_PAUSE], *migrate = &holds.of[HOLD_MIGRATE];
	current.until_ms =
		asked->until_ms > migrate->until_ms ? asked->until_ms : migrate->until_ms;
	if (current.until_ms == 0)
		current.mode = PAUSE_NONE;
	else
		current.mode = (asked->held & HELD_READS) ? PAUSE_ALL : PAUSE_WRITE;
	proxy.page->pause_mode = current.mode;
	atomic_store_explicit(&proxy.page->pause_until_ms, current.until_ms, memory_order_release);
}

/* A client that another purpose still holds returns to the list. */
static void on_holds_changed(void)
{
	static unsigned before;
	const bool has_eased = (before & ~holds.held & (HELD_WRITES | HELD_READS)) != 0;
	before = holds.held;
	publish();
	while (has_eased && !list_empty(&held)) {
		struct client *c = list_container(held.next, struct client, waiting);
		pause_forget(c);
		client_wake(c);
	}
}

static void extend(enum hold_purpose purpose, unsigned commands, uint64_t until_ms)
{
	const struct hold *h = &holds.of[purpose];
	hold_set(purpose, commands | (h->until_ms > clock_mono_ms() ? h->held : 0),
		 until_ms > h->until_ms ? until_ms : h->until_ms);
}

void pause_apply(const struct pause_order *order)
{
	switch (order->mode) {
	case PAUSE_WRITE:
		extend(HOLD_CLIENT_PAUSE, HELD_WRITES, order->until_ms);
		break;
	case PAUSE_ALL:
		extend(HOLD_CLIENT_PAUSE, HELD_WRITES | HELD_READS, order->until_ms);
		break;
	case PAUSE_MIGRATE:
		extend(HOLD_MIGRATE, HELD_WRITES, order->until_ms);
		break;
	case PAUSE_MIGRATE_END:
		if (holds.of[HOLD_MIGRATE].until_ms ==
		    order->until_ms) /* else another one needs it */
			hold_set(HOLD_MIGRATE, 0, 0);
		break;
	default:
		hold_set(HOLD_CLIENT_PAUSE, 0, 0);
		hold_set(HOLD_MIGRATE, 0, 0);
	}
}

void pause_start(void)
{
	struct pause_order left = { .mode = (uint32_t)proxy.page->pause_mode,
				    .until_ms = atomic_load_explicit(&proxy.page->pause_until_ms,
								     memory_order_relaxed) };
	holds_watch(on_holds_changed);
	pause_apply(&left);
}

void pause_look(void)
{
	const bool is_waiting = proxy.clock->shutdown.is_waiting;
	if (is_waiting != hold_is_on(HOLD_SHUTDOWN))
		hold_set(HOLD_SHUTDOWN, is_waiting ? HELD_WRITES : 0, HOLD_UNTIL_ENDED);
}

bool pause_holds(uint32_t flags)
{
	return holds_stop((flags & (CMD_WRITE | CMD_MAY_REPLICATE)) ? HELD_WRITES : HELD_READS);
}

void pause_hold(struct client *c)
{
	BH_ASSERT(c->wait == WAIT_NONE);
	client_begin_wait(c, WAIT_PAUSED);
	list_append(&held, &c->waiting);
	proxy_stats()->blocked_clients++;
}

void pause_forget(struct client *c)
{
	BH_ASSERT(c->wait == WAIT_PAUSED);
	list_remove(&c->waiting);
	client_end_wait(c, WAIT_PAUSED);
	proxy_stats()->blocked_clients--;
}

void pause_cron(void)
{
	list_each_safe (it, &held) {
		struct client *c = list_container(it, struct client, waiting);
		if ((c->flags & CLIENT_HUNG_UP) || client_has_left(c))
			client_end(c);
	}
}

const struct pause_order *pause_current(void)
{
	return &current;
}
