/* Gives a client's change of a library, index or alias its version (crdt/library.h). In the open
 * transaction. Nothing happens on a shard whose libraries have no versions. */
#ifndef BULKHEAD_COMMAND_SCRIPTING_LIBRARY_VERSIONS_H
#define BULKHEAD_COMMAND_SCRIPTING_LIBRARY_VERSIONS_H

#include "bulkhead/store/scripts.h"

/* After it was stored. `is_altered`: it has replaced another state of the same index. */
void library_versions_note_put(struct shard *sh, const struct library *lib, bool is_altered);
void library_versions_note_removal(struct shard *sh, const struct library *lib);
/* After all function libraries, or all indexes and aliases, were removed. */
void library_versions_note_flush(struct shard *sh, bool of_search, bool has_removed_any);

#endif
