/* Worker only, in the open transaction. */
#ifndef BULKHEAD_TYPES_STRING_STORE_STRING_ROOM_H
#define BULKHEAD_TYPES_STRING_STORE_STRING_ROOM_H

#include "bulkhead/store/mutate.h"

/* Returns true if `e` is a long string whose block takes `len` bytes, or has been extended to take
 * them. A change then needs no memory for a second copy. It has no effect; `e` may be NULL. */
bool mut_string_extend_block(struct shard *sh, const struct entry *e, uint64_t len);

/* Returns 0 for NULL. */
static inline uint64_t string_length(const struct entry *e)
{
	return e ? entry_string_length(e) : 0;
}

#endif
