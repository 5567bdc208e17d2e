/* What the commands on scripts and functions share. */
#ifndef BULKHEAD_COMMAND_SCRIPTING_SCRIPT_LOCAL_H
#define BULKHEAD_COMMAND_SCRIPTING_SCRIPT_LOCAL_H

#include "bulkhead/command/script_store.h"

/* SYNC, ASYNC or nothing; else answers the error. */
bool script_flush_mode_is_valid(struct exec *x, const char *error);

/* False: the shard started anew and has not got its scripts from another one yet; an error was
 * answered. */
bool scripts_are_complete(struct exec *x);

#endif
