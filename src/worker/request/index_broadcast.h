/* Changes of an index that a cluster client sends to every primary (ADR 267). */
#ifndef BULKHEAD_WORKER_REQUEST_INDEX_BROADCAST_H
#define BULKHEAD_WORKER_REQUEST_INDEX_BROADCAST_H

#include "bulkhead/base/settings.h"
#include "bulkhead/command/exec.h"

/* For an FT command that changes a definition, in its transaction. Returns true if it must be
 * answered with OK instead of being run, because a peer has just delivered the same change. */
bool index_broadcast_accept(const struct exec *x, const struct settings *s);

#endif
