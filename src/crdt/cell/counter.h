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
#ifndef BULKHEAD_CRDT_CELL_COUNTER_H
#define BULKHEAD_CRDT_CELL_COUNTER_H

#include "cell/cell.h"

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
