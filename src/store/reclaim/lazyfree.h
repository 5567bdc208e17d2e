/* Single steps of taking apart what lies in a graveyard, in the open transaction. Each frees a few
 * blocks of the item that `place` points to, and unlinks it after the last. */
#ifndef BULKHEAD_STORE_RECLAIM_LAZYFREE_H
#define BULKHEAD_STORE_RECLAIM_LAZYFREE_H

#include "keyspace/value-local.h"

/* Return the number of values, or keys, that are gone. */
size_t lazyfree_value(struct shard *sh, struct value_head **place);
size_t lazyfree_keyspace(struct shard *sh, struct keyspace **place);

#endif
