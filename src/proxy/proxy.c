/* The state that the proxy's modules share. */
#include "proxy.h"

#include "bulkhead/base/clock.h"

struct proxy proxy;

unsigned proxy_count_in_use(void)
{
	unsigned n = 1;
	if (proxy.settings.proxy_balance == PROXY_BALANCE_SPREAD)
		return proxy.page_count; /* any of them may get the next client */
	for (unsigned slot = 0; slot < proxy.page_count; slot++)
		n += slot != proxy.slot && proxy.pages[slot]->stats.connected_clients > 0;
	return n;
}

void proxy_read_clocks(void)
{
	proxy.now_ms = clock_real_ms();
	proxy.mono_ns = clock_mono_ns();
	proxy.mono_ms = proxy.mono_ns / 1000000;
}

void proxy_only_wake(struct ev_loop *loop, struct ev_timer *timer, int events)
{
	(void)loop;
	(void)timer;
	(void)events;
}
