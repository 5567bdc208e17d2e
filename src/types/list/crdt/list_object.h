/* What the judging of a former primary's writes (crdt/history.h) needs to know of lists. */
#ifndef BULKHEAD_TYPES_LIST_CRDT_LIST_OBJECT_H
#define BULKHEAD_TYPES_LIST_CRDT_LIST_OBJECT_H

#include "bulkhead/crdt/history.h"
#include "object/object.h"

/* Returns what the operation does to elements. */
enum write_action list_op_action(struct wire payload);
/* Returns true if `seen` covers the first or the last element. */
bool list_has_seen_end(const struct object *o, const struct vector *seen);
/* Appends the elements that have one of the dots, which are u64 and get sorted. */
void list_select_elements(struct object *o, struct buf *dots, struct buf *out);
/* Pushes such elements on the visible key, a list or absent, each at the end where it was
 * pushed. */
void list_push_selected(const struct object *o, struct slice elements);

#endif
