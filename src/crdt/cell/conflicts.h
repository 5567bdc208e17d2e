/* Counts conflicts, and lists them in the shardpage for CRDT.CONFLICTS once their merge has
 * committed. Writes are named by their dots; 0: unknown. */
#ifndef BULKHEAD_CRDT_CELL_CONFLICTS_H
#define BULKHEAD_CRDT_CELL_CONFLICTS_H

#include "cell/cell.h"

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

#endif
