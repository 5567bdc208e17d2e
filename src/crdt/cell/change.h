/* Changes to cells: made from local writes, sent to peers and read back.
 *
 *   change:  event u8 | clear u8 | items (cell.h)
 */
#ifndef BULKHEAD_CRDT_CELL_CHANGE_H
#define BULKHEAD_CRDT_CELL_CHANGE_H

#include "cell/cell.h"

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

#endif
