/* Writes that find their value already in place.
 *
 * A standalone shard skips them, as Redis does. A cluster member must record them, or an earlier
 * write of another value on a peer would win. They do not abort WATCH, nor bring a key into
 * an index with SKIPINITIALSCAN.
 *
 * Worker only, in the open transaction. Each returns the entry, which may have moved.
 */
#ifndef BULKHEAD_STORE_UNCHANGED_H
#define BULKHEAD_STORE_UNCHANGED_H

#include "bulkhead/store/mutate.h"

/* At most 64 bits, which lie within the string. */
struct entry *mut_unchanged_bits(struct shard *sh, unsigned db, const struct key *k,
				 struct entry *e, uint64_t first, uint64_t count);
/* Removes the TTL of a key, or of a hash field, that has none. */
struct entry *mut_unchanged_persist(struct shard *sh, unsigned db, const struct key *k,
				    struct entry *e);
struct entry *mut_unchanged_field_persist(struct shard *sh, unsigned db, const struct key *k,
					  struct entry *e, const void *field, uint64_t len);

/* After a merge that has left the key's stamp below `latest`, that of its latest write: renews the
 * stamp if an index with SKIPINITIALSCAN would otherwise miss that write. */
struct entry *mut_unchanged_renew(struct shard *sh, unsigned db, const struct key *k,
				  struct entry *e, uint64_t latest);

#endif
