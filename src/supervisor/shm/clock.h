/* The clock page and the heartbeat tick. */
#ifndef BULKHEAD_SUPERVISOR_SHM_CLOCK_H
#define BULKHEAD_SUPERVISOR_SHM_CLOCK_H

#include "supervisor.h"

enum {
	CLOCK_STEP_MAX_US = 500000, /* a difference up to this is applied at once */
	CLOCK_SLEW_PERCENT = 10, /* larger ones: the node's clock runs that much faster or slower */
};

/* Fills in the new clock page: offset, start time, run id, hash seed. */
void clock_page_init(struct clockpage *page);

/* An earlier node's page: the hash seed and the clock go on, the run is a new one. Fatal if it is
 * no clock page. */
void clock_page_resume(struct clockpage *page);

/* Follows the system clock; `elapsed_ms` since the last call. */
void clock_page_update(struct supervisor *sup, uint32_t elapsed_ms);

/* Pure: the next offset on the way from `now_us` to `target_us`. */
int64_t clock_next_offset(int64_t now_us, int64_t target_us, uint32_t elapsed_ms);

#endif
