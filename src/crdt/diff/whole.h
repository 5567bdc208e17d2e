/* A diff that replaces the whole partition by the source's copy. */
#ifndef BULKHEAD_CRDT_DIFF_WHOLE_H
#define BULKHEAD_CRDT_DIFF_WHOLE_H

#include "bulkhead/crdt/copy.h"
#include "diff/compare.h"

/* Its sections have this in place of the number of an answer. */
enum { WHOLE_SECTION = 0 };

/* Adds a piece of the copy to the diff. The last one ends DIFF_COPYING. */
enum refusal whole_take_piece(const struct replica *r, struct comparison *c,
			      const struct piece *piece);
/* Applies the rest of a section that has this vector, like diff_merge(). Returns false if it is
 * malformed. */
bool whole_merge(struct replica *r, unsigned partition, struct wire in, const struct vector *theirs,
		 bool only_removes);

#endif
