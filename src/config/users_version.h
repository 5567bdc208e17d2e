/* Gives this node's changes of replicated users their versions (ADR 138). */
#ifndef BULKHEAD_CONFIG_USERS_VERSION_H
#define BULKHEAD_CONFIG_USERS_VERSION_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/command/acl.h"
#include "bulkhead/mesh/user_sources.h"

#define USERS_VERSION_ORIGIN (1ull << 48) /* a version with a time is that much higher */

struct user_change {
	const struct acl_user *before, *after; /* a missing user is off */
	uint64_t version;                      /* of `before`; 0: none */
	bool is_default, is_deletion;
	bool is_configured;    /* a start has found it in the files, so its age is unknown */
	bool precedes_cluster; /* it was made before the node had peers to share users with */
};

/* Returns the version of the change, which is above change->version. Pure. */
uint64_t users_version_next(const struct user_change *change, enum user_sources sources,
			    uint64_t now_ms);

/* Returns the first version of that time's epochs. */
uint64_t users_version_at(uint64_t time_ms);
/* Returns the first version of the version's epoch, or 0 if it is in none. */
uint64_t users_version_epoch(uint64_t version);
/* Returns the first version of a later epoch. `salt` keeps those of concurrent changes apart. */
uint64_t users_version_next_epoch(uint64_t version, uint64_t salt);

/* Returns true if a peer's version, which replaces `own`, is known to be older than `time_ms`. */
bool users_version_predates(uint64_t version, uint64_t own, uint64_t time_ms);

#endif
