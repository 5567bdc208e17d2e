/* What the files of src/crdt/cell share. */
#ifndef BULKHEAD_CRDT_CELL_CELL_LOCAL_H
#define BULKHEAD_CRDT_CELL_CELL_LOCAL_H

#include "cell/cell.h"

/* ---- cell_digest.c ---- */

/* Mixes the items of a cell, without their values, into the hash of a term. */
uint64_t digest_items(uint64_t hash, const struct cell *c);

/* ---- change.c ---- */

/* Changes to cells: made from local writes, sent to peers and read back.
 *
 *   change:  event u8 | clear u8 | items (cell.h)
 */

/* What a change was, for the keyspace event on peers. */
enum change_event {
	EVENT_NONE,
	EVENT_WRITE,
	EVENT_REMOVE,
	EVENT_INCREMENT,
	EVENT_INCREMENT_FLOAT,
	EVENT_EXPIRE,
	EVENT_PERSIST,
	EVENT_EXPIRED,
	EVENT__COUNT
};

/* Returns a local change under the fixed stamp. With CLEAR_OWN_PARTS it resets the others. */
struct change change_make(const struct object *o, const struct cell *c, unsigned clear);
/* Applies an effect to the cell and returns it as a change. `value` is what it wrote, if it wrote
 * a whole value. */
struct change change_record(const struct object *o, struct cell *c, const struct effect *e,
			    const struct item *value);
/* Returns false if the cell has no garbage: fully reset parts of this node or of one that is gone,
 * and TTLs if the cell `is_vacant`. Else *ret removes it. */
bool change_collect(const struct object *o, const struct cell *c, bool is_vacant,
		    struct change *ret);

enum change_event change_event_of(const struct effect *e);
void change_set_event(struct object *o, enum change_event event);

void change_encode(const struct change *change, enum change_event event, struct buf *out);
/* Reads the rest of the operation and sets the object's event. Returns false if it is malformed. */
bool change_decode(struct object *o, struct op *op, struct change *ret);

/* An operation on a key's own cell has this byte before a change. */
enum { KEY_OP_CHANGE };
/* Appends the payload of the operation that deletes a key without metadata. */
void change_encode_key_removal(struct buf *out);

/* ---- conflicts.c ---- */

/* Counts conflicts, and lists them in the shardpage for CRDT.CONFLICTS once their merge has
 * committed. Writes are named by their dots; 0: unknown. */

void conflict_note(const struct object *o, enum conflict_outcome outcome, uint64_t winner,
		   uint64_t loser);
/* Two concurrent writes, of which the later wins. */
void conflict_note_writes(const struct object *o, uint64_t dot, uint64_t other);
/* A write has arrived after the history that it needed was dropped. Health reports these. */
void conflict_note_late(const struct object *o, enum conflict_outcome outcome, uint64_t write);
/* Notes what a merge into the cell has reported (enum cell_outcome). */
void conflict_note_cell(const struct object *o, const struct cell *c, unsigned outcome);
/* The key has two values of different types. */
void conflict_note_types(struct replica *r, unsigned db, const struct key *k, const struct entry *a,
			 const struct entry *b);
/* After each transaction. */
void conflicts_publish(struct replica *r, bool is_committed);

/* ---- counter.c ---- */

/* The number in a cell: its latest value plus what its parts have added since their resets.
 *
 * Every node adds in the order of the dots, so all get the same bits. Integers saturate, decimals
 * are added as doubles, a sum that is not a number reads as 0, and increments do not show on text.
 *
 * Redis rounds after each increment, which a sum of totals cannot reproduce. So where the two
 * differ a part carries the result that its client was told, with a fingerprint of the items that
 * it was computed from. Without concurrent writers every node reads that result.
 *
 * A node that has lost touch with a member begins a new part. That member may delete the counter
 * and drop the parts that it knows, and the new one then still counts.
 */

/* Returns what clients read of a cell that exists; for a sorted set the bytes of a double. */
struct slice counter_value(const struct object *o, const struct cell *c);

/* Applies a client's increment to the cell, together with the rest of the change, and adds it to
 * the change. `prior` is what the client read before. */
void counter_increment(const struct object *o, struct cell *c, const struct effect *e,
		       struct slice prior, struct change *change);

/* Completes a local increment of a part of the cell. */
void counter_stamp_part(const struct object *o, const struct cell *c, struct item *part,
			uint64_t stamp);

/* Returns the part that an integer increment only has to add to, or NULL if the cell needs
 * counter_increment(): it must consist of integer parts, one of them live and in `own`, whose exact
 * sum is `prior`. */
struct item *counter_plain_part(const struct object *o, const struct cell *c,
				const struct span *own, struct slice prior);

#endif
