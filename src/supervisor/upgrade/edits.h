/* The edits of the configuration that the next supervisor will apply. */
#ifndef BULKHEAD_SUPERVISOR_UPGRADE_EDITS_H
#define BULKHEAD_SUPERVISOR_UPGRADE_EDITS_H

#include "supervisor.h"

typedef void (*edits_fn)(struct supervisor *sup, uint64_t tag);

/* Reads the files for the other functions, and then calls `done` from the event loop. If this
 * release cannot read them, no edit is known. */
void edits_read(struct supervisor *sup, edits_fn done, uint64_t tag);

/* Returns true if the successor would start with appendonly = no. */
bool edits_drop_wal(const struct supervisor *sup);

/* Records in the audit log the settings and users that the successor will change, or that these
 * are unknown. */
void edits_audit(const struct supervisor *sup);

#endif
