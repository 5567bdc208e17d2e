/* The requests that are refused because they have crashed a process. */
#ifndef BULKHEAD_PROXY_ROUTING_QUARANTINE_H
#define BULKHEAD_PROXY_ROUTING_QUARANTINE_H

#include "proxy.h"

static inline bool is_in_quarantine(uint64_t fp)
{
	for (unsigned i = 0; i < proxy.quarantine_count; i++) {
		if (proxy.quarantine[i].fingerprint == fp &&
		    proxy.quarantine[i].until_ms > proxy.mono_ms)
			return true;
	}
	return false;
}

#endif
