/* `bulkheadctl cluster config` and `cluster restart`, which act on every member in turn. */
#ifndef BULKHEAD_CTL_CLUSTER_H
#define BULKHEAD_CTL_CLUSTER_H

#include "control.h"

/* Returns true if the words are one of these commands. */
bool cluster_has_command(int argc, char **argv);
/* Returns the exit code. */
int cluster_run(const struct control_place *place, int argc, char **argv);

#endif
