/* What the gossip role needs besides its slot: a socket to each worker, and the dialer. */
#ifndef BULKHEAD_SUPERVISOR_GOSSIP_GOSSIP_H
#define BULKHEAD_SUPERVISOR_GOSSIP_GOSSIP_H

#include "bulkhead/mesh/page.h"

#include "supervisor.h"

/* Creates whatever is missing or outdated. Idempotent; what fails is retried by the next call. */
void gossip_reconcile(struct supervisor *sup);

#endif
