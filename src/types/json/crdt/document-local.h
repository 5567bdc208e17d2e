/* How documents merge (ADR 127).
 *
 * A *slot* is the root, an object's member or an array's element. A write puts an *item* into a
 * slot under its dot, and removes the items there that it has seen. Of concurrent items the latest
 * is visible. The others, the *losers*, must stay, because a removal may have seen only the latest.
 * Everything inside an item goes with it, so a change to a value that was replaced is lost.
 *
 * The children that a value was written with are its *originals*. They need no dots: whoever can
 * name one has seen it. Children are ordered by *positions*, which are the ids of list elements in
 * their ordered form; that of an original is its ordinal with the dot 0.
 *
 * The data is the visible document, as on a standalone node. Losers are the members of a document
 * under a derived name, each named by its dot. The metadata (store/records.h) describes only what
 * has changed since a value was written. Each value owns the keys that begin with its prefix:
 *
 *   after the prefix        weight   value
 *   EDITED                                             without this, all originals are in place
 *   ITEM position           1        dot u64           a visible item
 *   ITEM position           n                          n consecutive originals
 *   LOSERS name|position             items by dot      see json_item_encode()
 *   COUNTER                          updates.c         the increments of a number
 *   APPEND dot              bytes                      an addition to a string
 *   OF_ORIGINAL ordinal …                              the prefixes of its children
 *   OF_WRITE dot …
 *
 * The weights turn positions into indexes and back. The root is the only slot of an imaginary
 * array, the *top*, and both its position and the top's prefix are empty.
 *
 * Invariant: nodes that have applied the same writes have the same records. Input that would
 * make them inconsistent sets `is_bad`, and never panics.
 */
#ifndef BULKHEAD_TYPES_JSON_CRDT_DOCUMENT_LOCAL_H
#define BULKHEAD_TYPES_JSON_CRDT_DOCUMENT_LOCAL_H

#include "object/object.h"
#include "object/object-local.h"
#include "types/json/store/records.h"
#include "bulkhead/base/num.h"

/* Part of files. */
enum record_tag {
	TAG_APPEND = 'a',
	TAG_COUNTER = 'c',
	TAG_EDITED = 'e',
	TAG_ITEM = 'i',
	TAG_LOSERS = 'l',
	TAG_OF_ORIGINAL = 'o',
	TAG_OF_WRITE = 'w',
};

enum { ORIGINALS_MAX = 1 << 30 };

#define NO_BYTES ((struct json_bytes){ "", 0 })

struct document {
	struct object *o;
	struct json_key data, meta, losers;
	struct key losers_key;
	bool is_recording; /* the data has the change already */
	bool has_changed;  /* for clients */
	bool is_bad;
};

/* One value of the document. Like all bytes here, its own lie in buffers of the replica. */
struct scope {
	struct document *d;
	struct json_bytes prefix;
	uint64_t loser;             /* the dot of the nearest loser that contains it, or 0 */
	struct json_bytes location; /* in that loser, or in the data */
	unsigned depth;             /* 0 for the top */
};

struct json_item {
	struct json_bytes position, name;
	uint64_t dot;          /* 0: originals */
	uint32_t index, count; /* of a visible item; only originals count more than 1 */
	bool is_loser;
};

/* Which items a write or a removal takes. */
struct removal {
	bool takes_originals;
	const struct vector *seen;       /* NULL: every written item */
	const struct buf *kept;          /* sorted dots that stay nevertheless, or NULL */
	const struct value_window *dots; /* of the written items that it may take; NULL: all */
};

/* The slot of the member `name`, or else those from `first` to `last`. All empty: every slot. */
struct json_slots {
	struct json_bytes name, first, last;
};

/* What an operation changes: slots of the value that its steps lead to, or that value. */
struct json_target {
	struct slice steps; /* with their count */
	struct json_slots slots;
	bool is_append;
};

static inline bool require(struct document *d, bool condition)
{
	d->is_bad |= !condition;
	return condition && !d->is_bad;
}

static inline struct buf *scope_buffer(const struct scope *s)
{
	return replica_buffer(s->d->o->r);
}

static inline struct json_bytes bytes_of(struct slice s)
{
	return (struct json_bytes){ (const char *)s.ptr, s.len };
}

static inline struct slice slice_of(struct json_bytes b)
{
	return (struct slice){ (const uint8_t *)b.ptr, b.len };
}

static inline struct json_value wire_text(struct wire *in)
{
	const struct slice s = wire_bytes(in);
	return json_text((const char *)s.ptr, s.len);
}

/* An empty `last` stands for the end. */
static inline bool json_is_up_to(struct json_bytes position, struct json_bytes last)
{
	return last.len == 0 || json_bytes_compare(position, last) <= 0;
}

/* ---- scope.c: the records and the data of one value ---- */

/* Returns the top. */
struct scope json_open(struct document *d, struct object *o);
void json_drop_metadata(struct document *d);
struct scope json_enter(const struct scope *s, const struct json_item *item);

struct json_bytes json_key_of(const struct scope *s, enum record_tag tag, struct json_bytes rest);
/* The same with a number, in an order-preserving form that json_key_number() reads. */
struct json_bytes json_numbered_key(const struct scope *s, enum record_tag tag, uint64_t number);
uint64_t json_key_number(const struct scope *s, const struct json_record *r);
/* Returns the prefix of the child that lies `skipped` after the item. */
struct json_bytes json_prefix_of(const struct scope *s, const struct json_item *item,
				 uint32_t skipped);
/* Returns the tag that follows all prefixes in the key. */
enum record_tag json_last_tag(const struct json_record *r);
/* Returns true if `r`, which may be NULL, has that tag after the scope's prefix. */
bool json_has_tag(const struct scope *s, const struct json_record *r, enum record_tag tag);
struct json_bytes json_key_rest(const struct scope *s, const struct json_record *r);
const struct json_record *json_record_from(const struct scope *s, enum record_tag tag,
					   struct json_bytes rest);
const struct json_record *json_record_get(const struct scope *s, struct json_bytes key);
void json_record_erase(const struct scope *s, struct json_bytes key);

/* Returns null if the data has no such value, which means that the nodes have diverged. A change to
 * it is then skipped: refusing it would stop replication, and with it the audit's repair. */
struct json_value json_scope_value(const struct scope *s);
/* These change the data, unless the document is being recorded. */
void json_scope_set(const struct scope *s, struct json_value text);
void json_scope_insert(const struct scope *s, uint32_t index, struct json_value text);
void json_scope_add(const struct scope *s, const struct json_item *item, struct json_value text);
void json_scope_remove(const struct scope *s, struct json_range range);

void json_loser_store(struct document *d, uint64_t dot, struct json_value text);
void json_loser_drop(struct document *d, uint64_t dot);

/* ---- order.c: the visible items of a container. These leave names and the data alone. ---- */

bool json_position_is_valid(const struct scope *s, struct json_bytes position);
struct json_bytes json_original_position(const struct scope *s, uint32_t ordinal);
/* Returns the number of ordinals before the position, which is an original's own. */
uint32_t json_ordinal(struct json_bytes position);
bool json_position_is_original(struct json_bytes position);
/* Returns the ordinals from one position to another. Empty ones stand for the ends. */
struct json_range json_ordinals(struct json_bytes first, struct json_bytes last);
/* Returns the position for a new child at `index`. */
struct json_bytes json_new_position(const struct scope *s, uint32_t index, uint64_t dot);

bool json_is_edited(const struct scope *s);
/* Precedes the first change to a container with that many children. */
void json_begin_edits(const struct scope *s, uint32_t originals);
/* Returns the number of children before the position. */
uint32_t json_index_of(const struct scope *s, struct json_bytes position);
/* An original comes with those that follow it without a gap. */
bool json_item_at(const struct scope *s, uint32_t index, struct json_item *ret);
void json_item_put(const struct scope *s, const struct json_item *item);
void json_item_erase(const struct scope *s, const struct json_item *item);

/* ---- slot.c: changes to the items of a container ---- */

void json_item_encode(struct buf *out, const struct json_item *item);
/* Reads a position, a dot and a name, and checks that they can belong to the container. */
struct json_item json_item_decode(const struct scope *s, struct wire *in);
/* Returns an array of the items in a LOSERS record, which may be NULL. */
struct buf *json_losers_of(const struct scope *s, const struct json_record *r);
/* Completes an item of which the position, dot and name are known. Returns false if it is gone. */
bool json_item_find(const struct scope *s, struct json_item *item);
/* Returns the sorted dots in the item's slot; none if it has no losers. */
struct buf *json_slot_dots(const struct scope *s, const struct json_item *item);

/* Applies the removal to the item's slot, and then adds the item unless `text` is NULL. */
void json_slot_write(const struct scope *s, const struct json_item *item,
		     const struct json_value *text, const struct removal *removal);
/* Applies it to the slots from `first` to `last`. Empty positions stand for all slots. */
void json_slots_clear(const struct scope *s, struct json_bytes first, struct json_bytes last,
		      const struct removal *removal);
void json_originals_remove(const struct scope *s, uint32_t first, uint32_t end);

/* ---- updates.c: changes inside a number or a string ---- */

/* Records a local increment, and appends the counter that a peer has to merge. */
void json_counter_record(const struct scope *s, const struct json_change *increment,
			 struct buf *out);
void json_counter_merge(const struct scope *s, struct wire in);
void json_append_record(const struct scope *s, uint64_t dot, uint32_t bytes);
/* Returns the bytes of the appends from that dot on. */
uint32_t json_appended_from(const struct scope *s, uint64_t dot);
/* Also changes the string. */
void json_append_merge(const struct scope *s, uint64_t dot, struct json_value text);
/* Adds the bytes of an append from `offset` on, unless the string has them or lacks earlier ones.
 * The dot 0 stands for the bytes that the string was written with. */
void json_append_merge_piece(const struct scope *s, uint64_t dot, uint64_t offset,
			     struct json_bytes bytes);

/* ---- operations.c, state.c and window.c: methods of struct object_type ---- */

void json_record_effect(struct object *o, const struct effect *e);
/* Makes the whole document one item under the fixed stamp. */
void json_record_root(const struct scope *top);
bool json_apply(struct object *o, struct op *op);
void json_dump(struct object *o, struct buf *out);
bool json_merge(struct object *o, struct wire *state, const struct sides *sides);
extern const struct window_type json_windows;

/* Returns false if the operation writes the whole document. */
bool json_read_target(struct wire op, struct json_target *ret);
/* Returns how many of these originals precede the first with edits. */
uint32_t json_count_unedited(const struct scope *s, const struct json_item *item);

#endif
