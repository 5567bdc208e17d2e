/* The settings and users of a cluster's member, in relation to those of the other members. */
#ifndef BULKHEAD_CONFIG_MEMBERS_H
#define BULKHEAD_CONFIG_MEMBERS_H

#include "bulkhead/supervisor/task.h"

/* What a member says of its present run. */
enum {
	PROFILE_USERS_UNCONFIRMED = 1, /* users_wait.c */
	PROFILE_RESTORED_EMPTY = 2,    /* by cluster restore --empty */
	PROFILE_USERS_TENTATIVE = 4,   /* users_default.c */
};

/* Printable lists without secrets; empty if nothing differs, or nothing is known. */
struct profile_differences {
	char settings[SLOT_REASON_MAX], users[SLOT_REASON_MAX];
};

/* Returns false if the member's profile has not arrived. */
bool profile_flags(uint32_t node_id, unsigned *ret);
/* Finds the users and settings in which this node differs from that member. */
void profile_compare(uint32_t node_id, struct profile_differences *ret);

/* Returns true while nobody may log in, because a starting member waits for the cluster's users
 * (ADR 138). Once false, it stays so. */
bool users_wait_holds_logins(const struct node *node);

/* With each tick. Returns true while the node has to restart without replicated users, because it
 * has joined a cluster that has none. */
bool users_default_needs_restart(const struct node *node);

/* Tasks. */
void profile_tick(const struct node *node);
void users_wait_check_health(const struct node *node, struct health *h);

#endif
