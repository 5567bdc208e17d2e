/* What the commands on scripts and functions share. */
#ifndef BULKHEAD_COMMAND_SCRIPTING_SCRIPT_LOCAL_H
#define BULKHEAD_COMMAND_SCRIPTING_SCRIPT_LOCAL_H

#include "bulkhead/command/script_store.h"

/* SYNC, ASYNC or nothing; else answers the error. */
bool script_flush_mode_is_valid(struct exec *x, const char *error);

/* False: the shard started anew and has not got its scripts from another one yet; an error was
 * answered. */
bool scripts_are_complete(struct exec *x);
/* Removes all function libraries, or all indexes and aliases, as a client's change. */
void libraries_remove_all(struct shard *sh, bool of_search);

#endif
