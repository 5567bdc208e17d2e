#ifndef BULKHEAD_MESH_SYNC_PREFIX_REDO_H
#define BULKHEAD_MESH_SYNC_PREFIX_REDO_H

#include "bulkhead/crdt/copy.h"
#include "state/mesh.h"

/* Begins a segment with the held items. Returns false if the file is not ready for that. */
bool redo_open(struct mesh *m);
void redo_add(struct redo *r, unsigned type, struct slice item);
/* Returns false if the piece does not continue its copy. `fields` are its bytes. */
bool redo_add_piece(struct redo *r, const struct piece *piece, struct slice fields);
/* After a last piece. `replaced` is NULL, or the diverged writes that may be dropped. */
void redo_note_copy(struct redo *r, const struct piece *piece, const struct vector *replaced);
/* Returns true while the disk has to catch up. */
bool redo_is_behind(const struct redo *r);
bool redo_awaits_copy(const struct mesh *m);
/* Ends the segment, whose writes form a cut. Only strong mode names it. Returns false if that has
 * to wait. */
bool redo_seal(struct mesh *m, struct cut_id cut, struct slice libraries);
void redo_discard(struct redo *r);
/* Hands a sealed segment to load.c once it is durable. Returns 0, or the errno of a write that has
 * failed. The segment is then of no use. */
int redo_step(struct mesh *m);

#endif
