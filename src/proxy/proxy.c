/* The state that the proxy's modules share. */
#include "proxy.h"

#include "bulkhead/base/clock.h"

struct proxy proxy;

void proxy_read_clocks(void)
{
	proxy.now_ms = (uint64_t)clockpage_now_us(proxy.clock) / 1000;
	proxy.mono_ms = clock_mono_ms();
}
