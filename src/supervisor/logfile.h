/* The setting `logfile`. Children inherit the file as standard error. */
#ifndef BULKHEAD_SUPERVISOR_LOGFILE_H
#define BULKHEAD_SUPERVISOR_LOGFILE_H

#include "bulkhead/supervisor/roles.h"

/* At start, in the data directory. Fatal if the file cannot be opened. */
void logfile_open(const struct node *node);

/* With each tick: if the file was renamed or removed, opens a new one and sends it to the roles. */
void logfile_tick(const struct node *node);

/* For the lines before the settings are known: goes by the environment alone. */
void logfile_guess_format(void);

/* Applies log-format to this process and its future children. */
void logfile_set_format(bool is_json);

#endif
