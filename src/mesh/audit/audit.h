/* The interface of src/mesh/audit, with a section for each file. */
#ifndef BULKHEAD_MESH_AUDIT_AUDIT_H
#define BULKHEAD_MESH_AUDIT_AUDIT_H

#include "state/mesh.h"

/* ---- audit.c ---- */

void audit_step(struct mesh *m, bool is_tick);
void audit_on_answer(struct mesh *m, unsigned node_id, struct wire *in);

/* ---- audit_compare.c ---- */

/* The two comparisons return false if an answer is malformed. */

/* Appends the buckets whose keys are to be listed: as many as one round handles. */
bool audit_compare_sums(const struct audit_round *round, struct buf *out);
/* Fills round->findings. */
bool audit_compare_lists(struct audit_round *round);
/* Returns the copy that the others should adopt, or -1 without a majority. A key that some
 * copies lack may have been deleted as well as lost. */
int audit_choose_source(const struct finding *f, unsigned copies);

/* ---- audit_relay.c ---- */

void audit_relay_on_request(struct mesh *m, unsigned node_id, struct wire *in);
void audit_relay_on_answer(struct mesh *m, const struct worker_channel *channel, struct wire *in);
void audit_relay_step(struct mesh *m);

#endif
