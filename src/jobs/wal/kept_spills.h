/* Keeps each shard's latest spill file (base/spill.h) as long as its arena: here, in the service
 * manager's store, and over an upgrade. The file may have undo records of an open transaction,
 * without which the arena is lost. */
#ifndef BULKHEAD_JOBS_WAL_KEPT_SPILLS_H
#define BULKHEAD_JOBS_WAL_KEPT_SPILLS_H

#include <sys/stat.h>

#include "supervisor.h"

/* Takes over the files of an adopted node. Once, before fdstore_discard(). */
void kept_spills_adopt(const struct supervisor *sup);

/* Returns the descriptor, which stays this module's, or -ENOENT. */
int kept_spills_get(const struct slot *worker);
/* Returns true if there is a file, and it belongs to no WAL. */
bool kept_spills_is_unnamed(const struct slot *worker);

/* Takes the descriptor, and returns the one that is kept for its file. Returns a negative errno if
 * the service manager cannot be told: the worker must then do without the file. */
int kept_spills_put(const struct slot *worker, int fd, const struct stat *st);

/* Closes the files of the shards that a reshard has removed. */
void kept_spills_trim(const struct supervisor *sup);

#endif
