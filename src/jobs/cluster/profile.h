/* Finds the users and settings in which this node differs from another member. */
#ifndef BULKHEAD_JOBS_CLUSTER_PROFILE_H
#define BULKHEAD_JOBS_CLUSTER_PROFILE_H

#include "supervisor.h"

/* Printable lists without secrets; empty if nothing differs, or nothing is known. */
struct profile_differences {
	char settings[SLOT_REASON_MAX], users[SLOT_REASON_MAX];
};

/* What a member says of its present run. Release 0.3 sets none. */
enum {
	PROFILE_USERS_UNCONFIRMED = 1, /* config/users_wait.h */
	PROFILE_RESTORED_EMPTY = 2,    /* by cluster restore --empty */
	PROFILE_USERS_TENTATIVE = 4,   /* config/users_default.h */
};

/* Publishes this node's profile if it has changed. */
void profile_tick(const struct supervisor *sup, unsigned flags);
/* Returns false if the member's profile has not arrived. */
bool profile_flags(uint32_t node_id, unsigned *ret);
/* Returns true if the member's profile has arrived, with that value. */
bool profile_has_setting(uint32_t node_id, enum settings_id id, const char *value);
void profile_compare(uint32_t node_id, struct profile_differences *ret);

#endif
