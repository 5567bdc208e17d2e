/* What lookup.c needs of the setting rename-command. */
#ifndef BULKHEAD_COMMAND_TABLE_RENAMES_H
#define BULKHEAD_COMMAND_TABLE_RENAMES_H

#include "bulkhead/command/table.h"

extern bool command_has_renames;

/* Returns the command that has this name now, or NULL. `original` had it at first; may be NULL. */
const struct command *renames_resolve(const struct command *original, const void *name, size_t len);

#endif
