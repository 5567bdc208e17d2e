/* `bulkheadctl verify-backup`. */
#ifndef BULKHEAD_CTL_VERIFY_H
#define BULKHEAD_CTL_VERIFY_H

#include "control.h"

/* argv[0] is the command's name. No server is contacted. Returns the exit code. */
int verify_run(const struct control_place *place, int argc, char **argv);

#endif
