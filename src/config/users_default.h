/* What `replicate-users = auto` means on a member: a new cluster replicates its users, and an
 * existing one keeps what it has. */
#ifndef BULKHEAD_CONFIG_USERS_DEFAULT_H
#define BULKHEAD_CONFIG_USERS_DEFAULT_H

#include "supervisor.h"

/* At start, after member_file_open(): resolves the setting from the data directory. */
void users_default_open(struct supervisor *sup);

/* With each tick. Returns true while the node has to restart without replicated users, because it
 * has joined a cluster that has none. */
bool users_default_needs_restart(const struct supervisor *sup);

/* Returns true if the node replicates its users only until it has learned what its cluster does. */
bool users_default_is_tentative(void);

#endif
