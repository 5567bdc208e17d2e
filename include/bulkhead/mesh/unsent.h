/* The transactions of a former primary that this node has rejected (ADR 159), as RESP commands. The
 * mesh does no I/O, so its driver saves them. Nothing of that node is merged meanwhile.
 */
#ifndef BULKHEAD_MESH_UNSENT_H
#define BULKHEAD_MESH_UNSENT_H

#include "bulkhead/crdt/wire.h"

struct mesh;

/* A text may begin with an ECHO of this, followed by a hexadecimal tag for each of its writes. */
#define UNSENT_TAGS_PREFIX "saved writes:"
enum { UNSENT_TAG_DIGITS = 16 };

/* Says that the driver saves them. Before the first step. Otherwise nothing can be rejected, and
 * unsent writes merge as concurrent ones. */
void mesh_unsent_attach(struct mesh *m);
/* Returns the number of the text that waits to be saved, or 0. *ret lasts until the next step. */
uint64_t mesh_unsent_text(const struct mesh *m, struct slice *ret);
/* That text is durable. */
void mesh_unsent_saved(struct mesh *m, uint64_t number);
/* Returns the number of the case that waits for the tags of all texts that are still on disk, or
 * 0. The driver passes them as uint64_t, in any number of pieces. */
uint64_t mesh_unsent_wants_tags(const struct mesh *m);
void mesh_unsent_recall(struct mesh *m, uint64_t number, struct slice tags, bool is_last);
/* Returns when the latest term of any partition began, by the wall clock; or 0 unless `writers` is
 * `primary` outside strong mode. It orders the changes of definitions (ADR 187). */
uint64_t mesh_term_ms(const struct mesh *m);

#endif
