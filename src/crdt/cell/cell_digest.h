#ifndef BULKHEAD_CRDT_CELL_CELL_DIGEST_H
#define BULKHEAD_CRDT_CELL_CELL_DIGEST_H

#include "cell/cell.h"

/* Mixes the items of a cell, without their values, into the hash of a term. */
uint64_t digest_items(uint64_t hash, const struct cell *c);

#endif
