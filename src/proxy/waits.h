/* Finds out what clients wait for. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_WAITS_H
#define BULKHEAD_PROXY_WAITS_H

#include <stdbool.h>

/* Charges the time since the last call to the cause for which each client waits now. `was_idle`
 * says that the proxy has slept through that time, so input that it has not read is new. The time
 * grows with the clients and the requests in flight. */
void waits_sample(bool was_idle);

#endif
