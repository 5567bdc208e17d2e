/* Direct reads of lists and sorted sets by position or score. Each is an answer_kind's `write`. */
#ifndef BULKHEAD_PROXY_DIRECT_RANGE_H
#define BULKHEAD_PROXY_DIRECT_RANGE_H

#include <stdbool.h>

struct answer;

bool range_lindex(const struct answer *a);
bool range_lrange(const struct answer *a);
bool range_zcount(const struct answer *a);
bool range_zrange(const struct answer *a);
bool range_zrangebyscore(const struct answer *a);
bool range_zrank(const struct answer *a);
bool range_zrevrange(const struct answer *a);
bool range_zrevrangebyscore(const struct answer *a);
bool range_zrevrank(const struct answer *a);

#endif
