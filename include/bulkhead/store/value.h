/* What is the same for values of all types and encodings, seen from outside the store: how much
 * memory they take. Worker only; changes nothing.
 */
#ifndef BULKHEAD_STORE_VALUE_H
#define BULKHEAD_STORE_VALUE_H

#include "bulkhead/store/entry.h"
#include "bulkhead/store/shard.h"

/* Memory of the value outside its entry. Of a collection with many blocks up to `samples` elements
 * are looked at, 0: all. */
uint64_t value_stored_bytes(const struct shard *sh, const struct entry *e, uint64_t samples);
/* The same if nothing in it were compressed: about what a reply, a delta or a copy takes. */
uint64_t value_bytes(const struct shard *sh, const struct entry *e, uint64_t samples);

/* Returns how many blocked clients the value can serve, at most. `e` may be NULL. */
uint64_t value_supply(const struct entry *e);

#endif
