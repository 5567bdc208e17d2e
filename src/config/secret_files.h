/* Finds the configured files with secrets that every local user may read, for health. */
#ifndef BULKHEAD_CONFIG_SECRET_FILES_H
#define BULKHEAD_CONFIG_SECRET_FILES_H

#include "supervisor.h"

/* At the start, and after a change of settings: looks at the files, on the queue DISK_CONFIG. */
void secret_files_check(const struct supervisor *sup);

/* With each tick: looks again while a file is exposed, so that a chmod clears the condition. */
void secret_files_tick(const struct supervisor *sup);

/* Returns their paths, separated by commas; "" if there is none. */
const char *secret_files_exposed(void);

#endif
