/* `bulkheadctl cluster restore`. */
#ifndef BULKHEAD_CTL_CLUSTER_RESTORE_H
#define BULKHEAD_CTL_CLUSTER_RESTORE_H

#include "control.h"

/* argv[0] is "restore". Returns the exit code. */
int cluster_restore_run(const struct control_place *place, int argc, char **argv);

#endif
