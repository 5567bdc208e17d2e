/* Per-element dots of hashes, sets and sorted sets.
 *
 * While replicated_keeps_metadata() holds, in databases for which db_holds_data() is true, every
 * element carries the stamp of the last effect that wrote it, whether or not a sink received that
 * effect. Storing a whole value (a copy, a move, a *STORE result) gives all its elements one new
 * dot. Writing a set or sorted set member again unchanged gives it a new dot too, and emits a
 * REFRESH effect. Replay and merges choose the dot through sh->tx.fixed_stamp.
 *
 * An element written before membership began has the dot 0; after a checkpoint it may have its
 * key's stamp instead.
 *
 * Worker only.
 */
#ifndef BULKHEAD_STORE_DOTS_H
#define BULKHEAD_STORE_DOTS_H

#include "bulkhead/store/replicated.h"

/* Fields that the type does not have are 0. The bytes are valid during the visit only. */
struct element {
	const uint8_t *member, *value;
	uint64_t member_len, value_len, expire_ms, dot;
	double score;
	struct compressed compressed; /* if it has bytes, `value` is NULL */
};

/* See compressed_expand(). */
static inline const uint8_t *element_value(const struct element *el, struct expansion *room)
{
	return el->compressed.bytes != NULL ? compressed_expand(el->compressed, room) : el->value;
}

/* Returns the element's dot, or 0 if it is absent. Expired hash fields count as present. `e` holds
 * a hash, a set or a sorted set, or is NULL. */
uint64_t element_dot(const struct entry *e, const void *member, uint64_t len);
/* Visits every element once, expired fields included, in linear time. `e` is as above. `visit` may
 * change other keys, but not this one. */
void elements_each(const struct entry *e, void (*visit)(const struct element *el, void *arg),
		   void *arg);
/* The same for one bucket of a table, or a whole pack. Returns the next cursor, 0 at the end. */
uint64_t elements_scan(const struct entry *e, uint64_t cursor,
		       void (*visit)(const struct element *el, void *arg), void *arg);

/* Rewrites a value of any type onto itself under a new stamp and emits it as an overwrite. Keeps
 * the TTL and the LRU data. A table without dots is copied, and the original is freed lazily.
 * Returns the entry, which may have moved. In the open transaction. */
struct entry *mut_value_restamp(struct shard *sh, unsigned db, const struct key *k,
				struct entry *e);

/* For a shard that keeps no metadata any more: removes the value's dots and unfolds the key's
 * metadata, without an effect. A table is copied for that. In the open transaction. */
void mut_value_shed(struct shard *sh, unsigned db, const struct key *k, struct entry *e);
/* Returns true if the entry has either. */
bool value_has_metadata(const struct entry *e);

#endif
