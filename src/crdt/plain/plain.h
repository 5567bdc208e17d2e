/* The interface of src/crdt/plain, with a section for each file. */
#ifndef BULKHEAD_CRDT_PLAIN_PLAIN_H
#define BULKHEAD_CRDT_PLAIN_PLAIN_H

#include "replica-local.h"

/* ---- effects.c ---- */

/* The operations of a plain partition's delta. Each is a byte string:
 *
 *   an effect (effect/effect.h) | a hint for its keyspace event u8, unless that is 0
 */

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

/* ---- form.c ---- */

/* Changes a partition between its two forms (crdt/term.h). */

/* The primary marks a term of the other form. Between transactions. */
enum refusal form_change(struct replica *r, unsigned partition, uint64_t term);
/* A replica has added such a term to the vector. REFUSAL_DIVERGED: it needs the primary's copy. */
enum refusal form_follow(struct replica *r, unsigned partition);

/* Returns true if a client's write to the partition is recorded as effects. In the open
 * transaction. */
bool form_prepare_write(struct replica *r, unsigned partition);
/* In the open transaction. */
void form_set_plain(struct replica *r, bool is_plain);
/* Must precede whatever stores mergeable data, in the open transaction. */
void form_keep_metadata(struct replica *r);
/* Sets or clears MEMBERSHIP_PLAIN, as the partitions require. Between transactions. */
void form_review(struct replica *r);

/* ---- shed.c ---- */

/* Removes the metadata that a plain partition has from when it was mergeable. */

/* Empties the partition's hidden tables, in as many transactions as that takes. */
enum refusal shed_partition(struct replica *r, unsigned partition);
/* One step of the background work, for a shard with MEMBERSHIP_PLAIN. Returns true if more is
 * left. */
bool shed_step(struct replica *r);

#endif
