/* Statistics that are sampled, or summed over the node. */
#ifndef BULKHEAD_PROXY_REPORT_FIGURES_H
#define BULKHEAD_PROXY_REPORT_FIGURES_H

#include <stdint.h>

#include "bulkhead/info/totals.h"

/* Returns this proxy's current view of the node, in static storage. */
const struct node_view *stats_view(void);

/* Samples and own figures, ten times per second. */
void stats_start(void);
void stats_cron(void);

#endif
