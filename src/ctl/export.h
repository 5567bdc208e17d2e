/* `bulkheadctl export`: the data of a server, running or not, as an RDB file of Redis. */
#ifndef BULKHEAD_CTL_EXPORT_H
#define BULKHEAD_CTL_EXPORT_H

#include "control.h"

/* argv[0] is "export"; returns the exit code. */
int export_run(const struct control_place *place, int argc, char **argv);
/* Writes the data of a running server to the descriptor. Prints errors; returns an exit code. */
int export_running(const struct control_place *place, int out);

#endif
