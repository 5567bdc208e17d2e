/* The interface of src/command/scripting, with a section for each file. */
#ifndef BULKHEAD_COMMAND_SCRIPTING_SCRIPTING_H
#define BULKHEAD_COMMAND_SCRIPTING_SCRIPTING_H

#include "bulkhead/command/script_store.h"
#include "bulkhead/store/scripts.h"

/* ---- library_versions.c ---- */

/* Gives a client's change of a library, index or alias its version (crdt/library.h). In the open
 * transaction. Nothing happens on a shard whose libraries have no versions. */

/* After it was stored. `is_altered`: it has replaced another state of the same index. */
void library_versions_note_put(struct shard *sh, const struct library *lib, bool is_altered);
void library_versions_note_removal(struct shard *sh, const struct library *lib);
/* After all function libraries, or all indexes and aliases, were removed. */
void library_versions_note_flush(struct shard *sh, bool of_search, bool has_removed_any);

/* ---- shared by the commands on scripts and functions ---- */

/* SYNC, ASYNC or nothing; else answers the error. */
bool script_flush_mode_is_valid(struct exec *x, const char *error);

/* False: the shard started anew and has not got its scripts from another one yet; an error was
 * answered. */
bool scripts_are_complete(struct exec *x);
/* Removes all function libraries, or all indexes and aliases, as a client's change. */
void libraries_remove_all(struct shard *sh, bool of_search);

#endif
