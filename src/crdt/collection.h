/* Hashes, sets and sorted sets: a cell per element. An element's dot is stored with it
 * (store/dots.h); cells that are not implicit are fields of a hash in the metadata.
 *
 *   operation:  member as a byte string | change; empty: remove every item that the origin saw
 *   state:      for each element, its member and its cell as byte strings
 */
#ifndef BULKHEAD_CRDT_COLLECTION_H
#define BULKHEAD_CRDT_COLLECTION_H

#include "object/object.h"
#include "object/sweep.h"

/* How a type stores its elements. */
struct collection_type {
	/* Adds or replaces an element of the object's data, under the fixed stamp. */
	void (*put)(const struct object *o, struct slice member, struct slice value,
		    uint64_t expire_ms);
	void (*remove)(const struct object *o, struct slice member);
	/* Includes expired elements. */
	uint64_t (*count)(const struct entry *e);
	/* Appends an element's value if it has at most `value_max` bytes, and returns its expiry.
	 * NULL with CELL_NOTHING. */
	uint64_t (*read)(const struct entry *e, struct slice member, uint64_t value_max,
			 struct buf *value);
	uint64_t expire_max; /* 0: elements do not expire */
	bool has_subkey_events;
};

#define COLLECTION_METHODS(put_, remove_, count_) \
	.put = &(put_), .remove = &(remove_), .count = &(count_)

/* Starts the struct object_type of a collection. */
#define COLLECTION_OBJECT(collection_, content_, events_, outlives_removal_) \
	OBJECT_METHODS(collection_record, collection_record_removal, collection_apply, \
		       collection_dump, collection_merge, collection_digest, collection_convert, \
		       outlives_removal_), \
		.remove = collection_remove_seen, .merge_piece = collection_merge_piece, \
		.read_prior = collection_read_prior, .collection = &(collection_), \
		.content = (content_), .events = (events_), .parts = &collection_parts

extern const struct part_type collection_parts;

/* See struct object_type. Only counters and TTLs leave garbage to sweep. */
void collection_read_prior(const struct replica *r, const struct entry *e, struct slice member,
			   struct prior *ret);
bool collection_convert(struct object *o, struct conversion *c);
void collection_record(struct object *o, const struct effect *e);
void collection_record_removal(struct object *o);
void collection_sweep(struct object *o, struct sweep *sweep);
bool collection_apply(struct object *o, struct op *op);
void collection_remove_seen(struct object *o, const struct op *op);
void collection_dump(struct object *o, struct buf *out);
bool collection_digest(struct object *o, struct digest *d);
bool collection_merge(struct object *o, struct wire *state, const struct sides *sides);
bool collection_merge_piece(struct object *o, struct object *from, const struct sides *sides,
			    struct merge_cursor *c);

/* Adds all elements of `from` to the object's data under their own dots. */
void collection_copy(struct object *o, const struct entry *from);

#endif
