/* What the shards do for a proxy command between a transaction's key commands (ADR 166). */
#ifndef BULKHEAD_WORKER_REQUEST_PLACED_H
#define BULKHEAD_WORKER_REQUEST_PLACED_H

#include "worker.h"

void placed_install(struct worker *w, void (*publish_memory)(struct worker *w));
/* Makes commands follow w->settings. Call it after a request that has set placed_settings. */
void placed_use_own_settings(struct worker *w);

/* Returns the settings at the place of the running command. */
static inline const struct settings *placed_settings(const struct worker *w)
{
	return w->placed_settings ? w->placed_settings : &w->settings;
}

#endif
