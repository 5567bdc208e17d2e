/* Finds the users and settings in which this node differs from another member. */
#ifndef BULKHEAD_SUPERVISOR_CLUSTER_PROFILE_H
#define BULKHEAD_SUPERVISOR_CLUSTER_PROFILE_H

#include "supervisor.h"

/* Printable lists without secrets; empty if nothing differs, or nothing is known. */
struct profile_differences {
	char settings[SLOT_REASON_MAX], users[SLOT_REASON_MAX];
};

/* Publishes this node's profile if it has changed. */
void profile_tick(const struct supervisor *sup);
void profile_compare(uint32_t node_id, struct profile_differences *ret);

#endif
