#ifndef BULKHEAD_SUPERVISOR_SHM_SYNC_LOAN_H
#define BULKHEAD_SUPERVISOR_SHM_SYNC_LOAN_H

#include "supervisor.h"

/* Returns the bytes that a state sync borrows. Once per measurement, after that of the slots. */
uint64_t sync_loan_measure(struct supervisor *sup);

#endif
