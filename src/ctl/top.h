/* bulkheadctl top: a live table of the node's processes, commands and peers. */
#ifndef BULKHEAD_CTL_TOP_H
#define BULKHEAD_CTL_TOP_H

#include "control.h"

/* argv[0] is "top". Returns the exit code. */
int top_run(const struct control_place *place, int argc, char **argv);

#endif
