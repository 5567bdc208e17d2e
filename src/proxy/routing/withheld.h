/* Withholds replies that the death of all processes could undo. Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_WITHHELD_H
#define BULKHEAD_PROXY_ROUTING_WITHHELD_H

#include "proxy.h"

/* Sets reply_limit in the links of these shards: their reply rings may be read up to there. If that
 * withholds something, a doorbell or a timer will wake the proxy. */
void withheld_look(uint64_t shards);
/* Returns the shards of which the last look has withheld replies. */
uint64_t withheld_shards(void);

#endif
