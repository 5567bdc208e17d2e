/* An object: the value of one type under one key, with its metadata, and how each type merges.
 *
 * Every write has a dot. A remove takes away exactly the dots that its origin had seen, so nothing
 * needs a tombstone: a dot that a vector covers and a state lacks has been removed. Deltas arrive
 * in causal order. The value that clients read is a function of the dots that are left.
 *
 * Concurrent writes can leave a key with objects of several types. The one latest in
 * types.def is visible and the others wait in shadow databases. A type's code sees only its own
 * object; merge/settle.c moves values between the databases and sets the key's TTL.
 *
 * Everything here runs with sh->tx.fixed_stamp set, so mutators called from it are not recorded.
 * Any mutator may leave by longjmp(): buffers come from replica_buffer(), never from the heap.
 */
#ifndef BULKHEAD_CRDT_OBJECT_OBJECT_H
#define BULKHEAD_CRDT_OBJECT_OBJECT_H

#include "bulkhead/crdt/wire.h"
#include "bulkhead/store/mutate.h"
#include "bulkhead/store/replicated.h"

struct collection_type;
struct conversion;
struct digest;
struct prior;
struct replica;
struct sweep;

struct object {
	struct replica *r;
	struct shard *sh;
	const struct key *key;
	enum value_type type;
	unsigned db;      /* the client's */
	unsigned data_db; /* where the value is, or goes: `db` or its shadow */
	unsigned meta_db; /* holds a key of the same name, or none; never one without need */
	enum remove_reason reason; /* to give when the value is removed */
	/* The keyspace event that a merge raises if the object is visible; NULL: none. */
	const char *event;
	unsigned event_class;
	struct slice event_field; /* of a hash, in the operation; ptr is NULL if there is none */
};

/* One operation of a peer's delta. */
struct op {
	uint64_t dot;
	const struct vector *seen; /* by the origin, this whole delta included */
	const struct vector *ours; /* the partition's, from before the delta */
	const struct span *origin; /* the origin's own span */
	bool saw_everything;       /* `seen` has every write to the key that the partition has */
	bool is_write; /* a type may set it: a client's write, even if no value changes */
	struct wire payload;
};

/* The vectors of two states that are merged, both from before the merge. An element that only one
 * side has survives unless the other side's vector covers its dot. */
struct sides {
	const struct vector *ours, *theirs;
};

/* How far a large value has been merged into its staged counterpart. */
struct merge_cursor {
	unsigned part;
	uint64_t at;
	struct buf id; /* of the last element, if the value is ordered */
};

/* The first byte of a part's name. The rest is private to the type. */
enum part_kind { PART_MEMBER, PART_RANGE, PART_REST /* all that is in no range */, PART_WINDOW };

struct part_dump {
	struct buf *state;
	/* If the state is only one piece of the part: the names of that piece and of the rest. */
	struct buf *taken, *rest;
};

/* How a large value divides into parts that merge on their own. A name means the same on every
 * node. The functions that take one return false if it, or the state, is malformed. */
struct part_type {
	/* Appends some names as byte strings, and returns the next cursor; 0 at the end. */
	uint64_t (*list)(struct object *o, uint64_t cursor, struct buf *names);
	/* Appends the names of the parts that an operation changes; none if it may be any. */
	void (*list_written)(struct wire payload, struct buf *names);
	/* Appends the part's state, which is empty if the part is. */
	bool (*dump)(struct object *o, struct slice part, const struct part_dump *out);
	/* Like object_type.merge, but copies only a piece of the object at a time. An empty name
	 * stands for the whole object. */
	bool (*merge)(struct object *o, struct slice part, struct slice state,
		      const struct sides *sides);
	/* Optional. Appends the state without the values that a node with that vector ignores. */
	void (*omit_known)(struct slice state, const struct vector *seen, struct buf *out);
	/* For a type without that. Returns how much of the name and the state belongs to writes
	 * that the vector covers. A node with that vector has them or has removed them. */
	uint64_t (*known_bytes)(struct object *o, struct slice part, struct slice state,
				const struct vector *seen);
	bool has_ranges; /* one call of list() covers every value of the type */
};

/* The positions `from` to before `to` of a value, in a unit that is private to its type. */
struct value_window {
	uint64_t from, to;
};

#define WINDOW_ALL ((struct value_window){ 0, UINT64_MAX })

/* How a value without parts is sent if it fits in no message: as what the receiver lacks, window by
 * window. Merging the states of WINDOW_ALL in order equals merging the whole state. */
struct window_type {
	/* Appends the state of the window's start for a node with that vector, and makes `w` the
	 * rest. `within` is the rest of its name, private to the type. Returns false if the state
	 * would exceed `bytes_max`, or cannot be told apart. */
	bool (*dump)(struct object *o, const struct vector *seen, struct value_window *w,
		     struct buf *within, uint64_t bytes_max, struct buf *out);
	/* With equal sides it adds no data. */
	bool (*merge)(struct object *o, struct wire *state, const struct sides *sides);

	/* The rest is optional. */

	/* Appends the windows that an operation changes, as structs, and the `within` that they
	 * share; none if it may be any. */
	void (*list_written)(struct wire payload, uint64_t dot, struct buf *windows,
			     struct buf *within);
	/* For a type whose merge can allocate a whole value at once, so that it cannot be tried.
	 * Returns by how much all windows make the object grow. */
	int64_t (*growth)(struct object *o, struct wire *state, const struct sides *sides);
	/* For the others. Returns about how much a window adds after those before it; 0 if it
	 * does not depend on them. */
	uint64_t (*added_bytes)(struct wire state);
};

/* Each type defines one as FOLDER_object, in src/types/FOLDER/crdt. */
struct object_type {
	/* A client has changed the value: updates the metadata and appends operations. Called from
	 * inside the mutator, where the value may be half edited or already further along, so only
	 * the effect and the metadata may be used. Several effects may share a stamp. */
	void (*record)(struct object *o, const struct effect *e);
	/* A client has removed or replaced the whole value, and meta_db has the key: removes the
	 * metadata. The caller sends the removal. */
	void (*record_removal)(struct object *o);
	/* Applies an operation that record() made on a peer. A merge cannot fail: false means that
	 * the payload is malformed, and the transaction is rolled back. */
	bool (*apply)(struct object *o, struct op *op);
	/* Appends the object's state, value included. Changes nothing. */
	void (*dump)(struct object *o, struct buf *out);
	/* Merges what dump() made on a peer; an empty input stands for an absent object. Returns
	 * false if it is malformed. */
	bool (*merge)(struct object *o, struct wire *state, const struct sides *sides);
	/* Adds a piece of the object to the audit's digest. Returns true after the last piece. */
	bool (*digest)(struct object *o, struct digest *d);
	/* Gives a piece of a large value the fixed stamp as its dot, when a standalone node becomes
	 * a member (convert.c). Returns true after the last piece. */
	bool (*convert)(struct object *o, struct conversion *c);
	/* Returns true for a write that keeps the value from a concurrent DEL. The key's TTL then
	 * has to survive too. */
	bool (*outlives_removal)(const struct effect *e);

	/* The rest is optional. */

	/* Applies a peer's removal of the whole value. NULL: merge() with an empty state. */
	void (*remove)(struct object *o, const struct op *op);
	/* Merges a piece of `from` into its staged counterpart `o`; operations are applied to both
	 * in between. Without a cursor it merges what those need first. Returns true after the last
	 * piece. NULL: the type has no pieces. */
	bool (*merge_piece)(struct object *o, struct object *from, const struct sides *sides,
			    struct merge_cursor *cursor);
	const struct part_type *parts;
	const struct window_type *windows;
	/* Returns the part of value_bytes() that takes no memory, since it was never written. */
	uint64_t (*unwritten_bytes)(const struct entry *value);
	/* Appends the metadata that digest() leaves out although it decides later merges. */
	void (*dump_history)(struct object *o, struct buf *out);
	/* Fills in what record() needs of the value before a write; see write_recorder.before. */
	void (*read_prior)(const struct replica *r, const struct entry *e, struct slice member,
			   struct prior *ret);
	/* Removes some garbage from the metadata, in the background. */
	void (*sweep)(struct object *o, struct sweep *sweep);
	/* Removes the metadata under derived names, without telling peers. */
	void (*drop_derived)(struct object *o);
	/* Appends the operations that create the state which convert() leaves out. */
	void (*record_local)(struct object *o);
	/* Before an effect from the primary is applied: sets its keyspace event. `hint` is the enum
	 * string_use of a string's effect, or the `count` that a GROUP_SET had. NULL: `events`. */
	void (*name_event)(struct object *o, const struct effect *e, unsigned hint);
	/* Effects need equal bytes, but merges may leave different ones. For a value that the first
	 * selects, the second writes that part again as a client would. */
	bool (*may_differ)(const struct entry *value);
	void (*restate)(struct object *o);
	/* For types that are made of cells (cell/cell.h). */
	const char *const *events; /* names by enum change_event */
	enum cell_content { CELL_BYTES, CELL_SCORE, CELL_NOTHING } content;
	const struct collection_type *collection; /* if it has a cell per element */
};

/* A table starts with this, so that a missing or NULL method does not compile. */
#define OBJECT_METHODS(record_, record_removal_, apply_, dump_, merge_, digest_, convert_, \
		       outlives_removal_) \
	.record = &(record_), .record_removal = &(record_removal_), .apply = &(apply_), \
	.dump = &(dump_), .merge = &(merge_), .digest = &(digest_), .convert = &(convert_), \
	.outlives_removal = &(outlives_removal_)

/* Elements of each side in one merge_piece(), at most. */
enum { MERGE_PIECE_ELEMENTS = 128 };

/* The symbols get a prefix, because json_object would replace Jansson's function of that name. */
#define TYPE(number, id, folder, ...) \
	extern const struct object_type folder##_object __asm__("crdt_" #folder "_object");
#include "types/types.def"
#undef TYPE

#endif
