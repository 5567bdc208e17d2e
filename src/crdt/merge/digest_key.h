#ifndef BULKHEAD_CRDT_MERGE_DIGEST_KEY_H
#define BULKHEAD_CRDT_MERGE_DIGEST_KEY_H

#include "object/digest.h"

void digest_begin(struct replica *r, unsigned db, const struct key *k, struct digest *ret);
/* Adds a bounded piece; there are more while d->types is not 0. The result means nothing if the
 * key was written in between. Changes nothing. */
void digest_step(struct replica *r, unsigned db, const struct key *k, struct digest *d);

#endif
