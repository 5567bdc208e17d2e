/* Whether a history carries on the data of an earlier one. `bulkheadctl restore` only. */
#ifndef BULKHEAD_LIBEXEC_ARCHIVE_ANCESTRY_H
#define BULKHEAD_LIBEXEC_ARCHIVE_ANCESTRY_H

#include "archive-local.h"

/* If `chosen` was begun by a server without data, returns the latest earlier history that could
 * serve the request too. Otherwise returns NULL. It may read one object of each shard, and ends the
 * process if it cannot. */
const struct history *ancestry_find_hidden(const struct restore_request *request,
					   const struct manifest *m, const struct history *chosen);

#endif
