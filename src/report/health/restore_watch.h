/* Finds the partitions that a restore of the cluster has left without data. */
#ifndef BULKHEAD_REPORT_HEALTH_RESTORE_WATCH_H
#define BULKHEAD_REPORT_HEALTH_RESTORE_WATCH_H

#include "supervisor.h"

#define RESTORE_MISSING_FORMAT \
	"the keys of %u partitions are missing, all their nodes were restored with --empty"
#define RESTORE_MISSING_ADVICE \
	"restore the cluster again with more archives, or restart this node to accept that"

void restore_watch_tick(const struct supervisor *sup);

/* Returns their number, which is 0 on a node that was restored from an archive. */
unsigned restore_watch_missing(void);

#endif
