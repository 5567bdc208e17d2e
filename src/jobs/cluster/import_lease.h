/* The supervisor's side of ipc/import.h. */
#ifndef BULKHEAD_JOBS_CLUSTER_IMPORT_LEASE_H
#define BULKHEAD_JOBS_CLUSTER_IMPORT_LEASE_H

#include "supervisor.h"

/* CONTROL_IMPORT_LEASE. */
void import_lease_take_request(struct slot *proxy, const struct control_message *msg);
/* Ends expired leases, and holds import mode while there are others. */
void import_lease_review(struct supervisor *sup);

#endif
