/* The setting `logfile`. Children inherit the file as standard error. */
#ifndef BULKHEAD_SUPERVISOR_LOGFILE_H
#define BULKHEAD_SUPERVISOR_LOGFILE_H

#include "supervisor.h"

/* At start, in the data directory. Fatal if the file cannot be opened. */
void logfile_open(const struct supervisor *sup);

/* With each tick: if the file was renamed or removed, opens a new one and sends it to the roles. */
void logfile_tick(struct supervisor *sup);

#endif
