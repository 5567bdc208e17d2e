/* Prefetching for the direct reads of a pipeline. */
#ifndef BULKHEAD_PROXY_DIRECT_LOOKAHEAD_H
#define BULKHEAD_PROXY_DIRECT_LOOKAHEAD_H

#include "bulkhead/store/reader.h"
#include "proxy.h"

/* Forgets all keys, which point into a client's input. Call before any input is processed. */
void lookahead_reset(void);
/* Prepares the lookups of the `count` keys of the command that c is running. */
void lookahead_keys(const struct client *c, const struct arg *keys, unsigned count,
		    struct read_lookup *ret);

#endif
