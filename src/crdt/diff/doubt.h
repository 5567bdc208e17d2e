/* The keys that a node saves before it withdraws writes which the primary could not save. */
#ifndef BULKHEAD_CRDT_DIFF_DOUBT_H
#define BULKHEAD_CRDT_DIFF_DOUBT_H

#include "diff/compare.h"

/* These two append to c->doubts.text. The first takes valid effects of the primary's copy, and the
 * second those of this node's own. */
void doubt_note_theirs(const struct replica *r, struct comparison *c, struct slice effects);
enum refusal doubt_note_ours(const struct replica *r, struct comparison *c, struct slice effects);
/* Appends the next piece of a value that the second has left in c->doubts.dumped. */
void doubt_dump_piece(const struct replica *r, struct comparison *c);
/* Appends the next keys of the partition, whatever their stamps. It may be written meanwhile. */
enum refusal doubt_note_all(const struct replica *r, struct comparison *c);
/* Moves the text to `out`, as a byte string. That is empty until the text fills a file, or is
 * complete. */
void doubt_put_text(const struct replica *r, struct comparison *c, struct buf *out);

#endif
