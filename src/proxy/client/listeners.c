/* All proxies share the supervisor's listening sockets, and a connection wakes each one that
 * watches them. So a proxy's duty follows from how many able proxies have a lower slot:
 *
 *   fewer than the width   it accepts
 *   exactly the width      it is the standby: it checks that connections do not stay in the queue,
 *                          at a fixed interval while they arrive, and otherwise when one does
 *   more                   it makes that check from its cron
 *
 * If connections stay for an interval, the proxies that did not attend to the listeners meanwhile
 * count as stalled until they do. This needs no supervisor. Proxies may disagree for a moment,
 * which is harmless: the kernel gives each connection to one of them.
 */
#include "client/client.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sysexits.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/net/loop.h"
#include "control/relay.h"

#define CHECK_INTERVAL_S 0.05
#define PAUSE_S 0.1

/* So many TLS connections suggest pools whose load is still to come. */
enum { TLS_POOL_BEGINS = 16, TLS_POOL_ENDS = 4 };

enum duty { DUTY_ACCEPT, DUTY_STANDBY, DUTY_NONE };

static struct listener {
	struct ev_io watcher;
	int port;      /* -1: a Unix socket */
	uint32_t kind; /* BALANCE_TAKES_PLAIN or BALANCE_TAKES_TLS */
} listeners[PROXY_LISTENERS_MAX];

static struct control_balance plan = { .width = 1, .pool_width = 1 };
static struct ev_timer check_timer, pause_timer;
static uint32_t paused_kinds;
static bool is_running;

static struct {
	uint32_t beats[BH_PROXIES_MAX];
	uint32_t stalled; /* slots, for as long as their beats are the above */
	uint64_t received;
	bool had_queue;
} last_check;

static bool is_packing(void)
{
	return proxy.page_count > 1 && proxy.settings.proxy_balance != PROXY_BALANCE_SPREAD;
}

/* ---- duties ---- */

static bool is_able(unsigned slot, uint32_t flag)
{
	const struct balance_words *words = &proxy.pages[slot]->balance;
	const bool is_stalled =
		(last_check.stalled >> slot & 1) && words->beats == last_check.beats[slot];

	return (words->flags & flag) &&
	       (slot == proxy.slot || !(is_stalled || (plan.down >> slot & 1)));
}

/* Counts the other working proxies below the slot `end` that show the flag, up to `max`. */
static unsigned count_able(uint32_t flag, unsigned end, unsigned max)
{
	unsigned n = 0;

	for (unsigned slot = 0; slot < end && n < max; slot++)
		n += slot != proxy.slot && is_able(slot, flag);
	return n;
}

static bool is_another_able(uint32_t flag)
{
	return is_packing() && count_able(flag, proxy.page_count, 1) > 0;
}

static enum duty duty_for(const struct listener *l)
{
	if (!is_packing())
		return DUTY_ACCEPT;
	if (!is_able(proxy.slot, l->kind)) /* if none is, clients must get their error */
		return is_another_able(l->kind) ? DUTY_NONE : DUTY_ACCEPT;
	const bool is_pool = l->kind == BALANCE_TAKES_TLS && is_another_able(BALANCE_HAS_TLS_POOL);
	const unsigned width = is_pool ? plan.pool_width : plan.width;
	const unsigned rank = count_able(l->kind, proxy.slot, width + 1);

	return rank < width ? DUTY_ACCEPT : rank == width ? DUTY_STANDBY : DUTY_NONE;
}

static uint32_t own_flags(void)
{
	const bool had_pool = proxy.page->balance.flags & BALANCE_HAS_TLS_POOL;
	const uint64_t tls = proxy.tls_clients + client_tls_handshakes();
	const uint64_t room = is_running ? accept_room() : 0;
	uint32_t flags = 0;

	if (room > 0)
		flags |= (BALANCE_TAKES_PLAIN | BALANCE_TAKES_TLS) & ~paused_kinds;
	if (room > PROXY_FDS_RESERVED)
		flags |= BALANCE_TAKES_MOVED;
	if (tls >= (had_pool ? TLS_POOL_ENDS : TLS_POOL_BEGINS))
		flags |= BALANCE_HAS_TLS_POOL;
	return flags;
}

/* Any message makes the other proxies review their duties. */
static void publish_flags(void)
{
	const uint32_t flags = own_flags(), changed = flags ^ proxy.page->balance.flags;

	if (changed != 0)
		proxy.page->balance.flags = flags;
	if ((changed & ~(uint32_t)BALANCE_TAKES_MOVED) && is_packing() && !proxy.is_orphan)
		(void)relay_tell(UINT32_MAX, RELAY_HERE, NULL, 0);
}

static bool should_watch(const struct listener *l)
{
	const enum duty duty = is_running && !(paused_kinds & l->kind) ? duty_for(l) : DUTY_NONE;

	return duty == DUTY_ACCEPT || (duty == DUTY_STANDBY && !ev_is_active(&check_timer));
}

void listeners_review(void)
{
	publish_flags();
	for (struct listener *l = listeners; l < listeners + proxy.listener_count; l++) {
		if (should_watch(l))
			ev_io_start(proxy.loop, &l->watcher);
		else if (ev_is_active(&l->watcher))
			loop_unwatch(&l->watcher);
	}
}

void listeners_follow(const struct control_balance *next)
{
	plan = *next;
}

/* ---- checking on the others ---- */

static void start_timer(struct ev_timer *timer, double seconds)
{
	if (ev_is_active(timer))
		return;
	ev_timer_set(timer, seconds, 0);
	ev_timer_start(proxy.loop, timer);
}

static void check_others(void)
{
	struct pollfd queues[PROXY_LISTENERS_MAX];
	uint32_t silent = 0;
	uint64_t received = 0;
	bool is_standby = false;
	nfds_t n = 0;

	for (unsigned slot = 0; slot < proxy.slot; slot++) {
		const uint32_t beats = proxy.pages[slot]->balance.beats;

		silent |= (uint32_t)(beats == last_check.beats[slot]) << slot;
		last_check.beats[slot] = beats;
		received += proxy.pages[slot]->stats.connections_received;
	}
	last_check.stalled &= silent;
	for (const struct listener *l = listeners; l < listeners + proxy.listener_count; l++) {
		const enum duty duty = duty_for(l);

		is_standby |= duty == DUTY_STANDBY;
		if (duty != DUTY_ACCEPT)
			queues[n++] = (struct pollfd){ .fd = l->watcher.fd, .events = POLLIN };
	}
	const bool has_queue = n > 0 && poll(queues, n, 0) > 0;

	if (has_queue && last_check.had_queue)
		last_check.stalled = silent;
	if (has_queue || (is_standby && received != last_check.received))
		start_timer(&check_timer, CHECK_INTERVAL_S);
	last_check.had_queue = has_queue;
	last_check.received = received;
}

void listeners_cron(void)
{
	proxy.page->balance.beats++;
	if (is_running && !ev_is_active(&check_timer) && !ev_is_pending(&check_timer))
		check_others();
	listeners_review();
}

/* ---- events ---- */

static void on_timer(struct ev_loop *loop, struct ev_timer *timer, int events)
{
	(void)loop;
	(void)events;
	if (timer == &pause_timer)
		paused_kinds = 0;
	listeners_cron();
}

static void on_connection(struct ev_loop *loop, struct ev_io *io, int events)
{
	const struct listener *l = list_container(io, struct listener, watcher);

	(void)loop;
	(void)events;
	if (duty_for(l) != DUTY_ACCEPT) {
		listeners_cron();
		return;
	}
	if (!accept_some(io->fd, l->port, is_another_able(l->kind))) {
		paused_kinds |= l->kind;
		start_timer(&pause_timer, PAUSE_S);
	}
	proxy.page->balance.beats++;
	listeners_review();
}

static int port_of(int listener)
{
	union {
		struct sockaddr any;
		struct sockaddr_in in;
		struct sockaddr_in6 in6;
	} own = { .in6 = { 0 } };
	socklen_t len = sizeof(own);
	if (getsockname(listener, &own.any, &len) != 0)
		fatal(EX_OSERR, "cannot read a listener's address: %s", strerror(errno));
	in_port_t port = own.any.sa_family == AF_INET ? own.in.sin_port : own.in6.sin6_port;
	return own.any.sa_family != AF_UNIX ? ntohs(port) : -1;
}

void listeners_start(void)
{
	ev_init(&check_timer, on_timer);
	ev_init(&pause_timer, on_timer);
	for (unsigned i = 0; i < proxy.listener_count; i++) {
		struct listener *l = &listeners[i];

		l->port = port_of(proxy.listeners[i]);
		l->kind = accept_takes_tls(l->port) ? BALANCE_TAKES_TLS : BALANCE_TAKES_PLAIN;
		ev_io_init(&l->watcher, on_connection, proxy.listeners[i], EV_READ);
	}
	is_running = true;
	proxy.page->balance.flags = own_flags(); /* relay_start() notifies the others */
	listeners_cron();
}

void listeners_stop(void)
{
	is_running = false;
	listeners_review();
}
