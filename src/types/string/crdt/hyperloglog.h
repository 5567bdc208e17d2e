/* HyperLogLogs merge by the maximum of each register. Their bytes may differ between nodes, in the
 * cached estimate and the encoding; a corrupt one is left as it is.
 *
 *   registers:  for each, by rising index: index u16 | value u8
 */
#ifndef BULKHEAD_TYPES_STRING_CRDT_HYPERLOGLOG_H
#define BULKHEAD_TYPES_STRING_CRDT_HYPERLOGLOG_H

#include "types/string/crdt/string_cell.h"

/* Returns STRING_HLL or STRING_PLAIN. */
enum string_use hyperloglog_use_of(struct slice value);
bool hyperloglog_registers_are_valid(struct slice registers);

/* Appends the registers that are not 0. */
void hyperloglog_registers(struct slice value, struct buf *out);
/* Returns true if hyperloglog_diff() needs the value as it is before the intended write. */
bool hyperloglog_needs_before(struct slice value, const struct string_intent *intent);
/* Appends the registers that the effect may have raised. `before` is empty if it is not needed.
 * Returns false if the value is corrupt. */
bool hyperloglog_diff(struct slice before, struct slice after, const struct effect *e,
		      struct buf *out);
/* Raises registers of a stored value. Returns true if it changed. */
bool hyperloglog_raise(const struct object *o, const struct place *place, struct slice registers);
/* Appends the union of the cell's HyperLogLogs; its latest value is one. */
void hyperloglog_union(const struct object *o, const struct cell *c, struct buf *out);

#endif
