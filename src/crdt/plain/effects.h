/* The operations of a plain partition's delta. Each is a byte string:
 *
 *   an effect (effect/effect.h) | a hint for its keyspace event u8, unless that is 0
 */
#ifndef BULKHEAD_CRDT_PLAIN_EFFECTS_H
#define BULKHEAD_CRDT_PLAIN_EFFECTS_H

#include "replica-local.h"

/* Adds a client's effect on one partition to the open transaction's operations. */
void effects_record(struct replica *r, const struct effect *e);
/* Applies a peer's operations, in the open transaction. REFUSAL_DIVERGED: one does not fit. */
enum refusal effects_apply(struct replica *r, unsigned partition, const struct span *origin,
			   struct wire ops);

/* Appends a key's name as a byte string, and the effects that create its value, if it has one. */
void effects_dump_key(struct replica *r, unsigned db, const struct key *k, struct buf *out);
/* Applies such effects to an absent key, without telling peers. Returns false if they are
 * malformed. */
bool effects_load_key(struct replica *r, unsigned db, const struct key *k, struct wire effects);

#endif
