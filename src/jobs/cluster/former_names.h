/* DIR/bulkhead.former-names: the node's last values of cluster-name. Earlier releases restored a
 * cluster by renaming it, and Sentinel clients go on asking for the old name. */
#ifndef BULKHEAD_JOBS_CLUSTER_FORMER_NAMES_H
#define BULKHEAD_JOBS_CLUSTER_FORMER_NAMES_H

#include "supervisor.h"

/* At startup. `previous` is the name of the node's last run, or empty. */
void former_names_open(struct supervisor *sup, const char *previous);

/* Returns the names, one per line and the latest first. */
const struct buf *former_names(void);

#endif
