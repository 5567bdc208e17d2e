/* The two comparisons return false if an answer is malformed. */
#ifndef BULKHEAD_MESH_AUDIT_AUDIT_COMPARE_H
#define BULKHEAD_MESH_AUDIT_AUDIT_COMPARE_H

#include "state/mesh.h"

/* Appends the buckets whose keys are to be listed: as many as one round handles. */
bool audit_compare_sums(const struct audit_round *round, struct buf *out);
/* Fills round->findings. */
bool audit_compare_lists(struct audit_round *round);
/* Returns the copy that the others should adopt, or -1 without a majority. A key that some
 * copies lack may have been deleted as well as lost. */
int audit_choose_source(const struct finding *f, unsigned copies);

#endif
