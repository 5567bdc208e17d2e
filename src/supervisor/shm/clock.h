/* The clock page and steps of the system clock. */
#ifndef BULKHEAD_SUPERVISOR_SHM_CLOCK_H
#define BULKHEAD_SUPERVISOR_SHM_CLOCK_H

#include "supervisor.h"

/* Fills in the new clock page: start time, run id, hash seed. */
void clock_page_init(struct clockpage *page);

/* An earlier node's page: the hash seed stays, the run is a new one. Fatal if it is
 * no clock page. */
void clock_page_resume(struct clockpage *page);

/* Logs a warning if the system clock has jumped since the last call. */
void clock_log_step(const struct node *node);

#endif
