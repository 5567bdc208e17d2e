/* The form in which a process receives its settings (CONTROL_CONFIG). */
#ifndef BULKHEAD_CONFIG_SETTINGS_BLOB_H
#define BULKHEAD_CONFIG_SETTINGS_BLOB_H

#include "bulkhead/base/buf.h"
#include "bulkhead/base/settings.h"

/* Returns a sealed memfd with the settings for `roles`, or a negative errno. Unless `users` is
 * NULL, they follow after a NUL and `mark` (ipc/users.h). */
int settings_blob_open(const struct settings *s, unsigned roles, const char *mark,
		       const struct buf *users);

#endif
