/* What the files of src/crdt share. */
#ifndef BULKHEAD_CRDT_CRDT_LOCAL_H
#define BULKHEAD_CRDT_CRDT_LOCAL_H

#include <stdbool.h>

#include "bulkhead/crdt/channel.h"
#include "object/object-local.h"
#include "object/object.h"
#include "replica-local.h"

/* ---- collection.c ---- */

/* Hashes, sets and sorted sets: a cell per element. An element's dot is stored with it
 * (store/dots.h); cells that are not implicit are fields of a hash in the metadata.
 *
 *   operation:  member as a byte string | change; empty: remove every item that the origin saw
 *   state:      for each element, its member and its cell as byte strings
 */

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

/* ---- convert.c ---- */

/* Gives dots and metadata to all values of a plain partition that has none, in as many transactions
 * as that takes. The caller puts the dots into the vector. */
enum refusal convert_partition(struct replica *r, unsigned partition);
/* See replica_config.pause_conversion. */
enum refusal convert_pause(struct replica *r);

/* ---- cut.c ---- */

/* In strong and eventual mode, a round is one transaction on each shard, and the WAL treats it as a
 * cross-shard transaction (log/parts.h). So recovery finds it on all shards or on none. In strong
 * mode they are then at the same cut. */

/* In every mode, after recovery: shows the shard's cut and gate in its page. Another mode's writes
 * belong to no cut, so it forgets the cut there. */
void cut_start(struct replica *r);

struct cut_round {
	struct slice items;
	uint64_t key;    /* its place among the cross-shard transactions */
	uint64_t shards; /* a bit for each that logs it as a cross-shard transaction; or 0 */
	void (*progress)(void *context);
	/* Of the item that was refused. */
	unsigned type, partition;
};

/* Merges the staged round's items, except messages, and logs its cut. Returns why they are not
 * merged; the round is then logged without them. Does nothing if a predecessor has logged it. */
enum refusal cut_apply(struct replica *r, struct cut_round *round);

/* Returns true if more of the WAL has become durable while the last reported cut was not. */
bool cut_became_durable(struct replica *r);

/* ---- in_place.c ---- */

/* Answers WORKER_SPOOL. */
void in_place_serve(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out);
/* Forgets the requests of the last gossip process or worker. A mark stays. */
void in_place_reset(struct replica *r);

/* ---- libraries.c ---- */

/* Appends an offer of every library and removal, if any has changed since the last call. */
void libraries_offer(struct replica *r, struct buf *out);
/* Handles WORKER_LIBRARY. */
void libraries_serve(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out);
void libraries_forget_removals(struct replica *r);

/* ---- library_set.c ---- */

/* Strong mode: the function libraries as one value, which travels with the cuts and replaces a
 * replica's (WORKER_LIBRARIES). So they are ordered with other writes, and void loads go. */

/* Appends WORKER_LIBRARIES if gossip lacks the present value. */
void library_set_report(struct replica *r, struct buf *out);
/* Makes the shard's libraries those of such a message. Trusts nothing. */
enum refusal library_set_replace(struct replica *r, struct slice set);

/* ---- partition.c ---- */

/* See WORKER_CLAIM and WORKER_DROP. The latter returns false if the copy stays. */
void replica_claim(struct replica *r, unsigned partition);
bool replica_drop(struct replica *r, unsigned partition, const struct vector *safe);
/* See WORKER_TERM. Returns why the partition could not change its form. */
enum refusal replica_mark_term(struct replica *r, unsigned partition, uint64_t term);

/* ---- registry.c ---- */

extern const struct object_type *const object_types[TYPE__COUNT];

/* Does on this node what object_op_begin_overwrite() does on peers. Must come before it. */
void registry_remove_collections(struct replica *r, const struct effect *e, const struct key *k);

/* ---- serve.c ---- */

void serve_put_refusal(const struct replica *r, enum worker_message request, unsigned partition,
		       enum refusal refusal, struct buf *out);
/* Appends the vectors that gossip does not know. */
void serve_put_vectors(struct replica *r, struct buf *out);
void serve_publish_message(struct replica *r, struct wire message);

/* ---- upgrade.c ---- */

/* Records the version that gossip has named, and then does a bounded part of the work that follows
 * from it. Returns true if more can be done at once. What is refused, a later call tries again. */
bool upgrade_step(struct replica *r);

#endif
