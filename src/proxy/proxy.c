/* The state that the proxy's modules share. */
#include "proxy.h"

#include "bulkhead/base/clock.h"

struct proxy proxy;

void proxy_read_clocks(void)
{
	proxy.now_ms = clock_real_ms();
	proxy.mono_ms = clock_mono_ms();
}
