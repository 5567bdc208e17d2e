/* `bulkheadctl import`: data of a Redis, from its files or by following it. */
#ifndef BULKHEAD_CTL_IMPORT_IMPORT_H
#define BULKHEAD_CTL_IMPORT_IMPORT_H

#include "control.h"

/* argv[0] is "import"; returns the exit code. */
int import_run(const struct control_place *place, int argc, char **argv);

#endif
