/* The setting replicate-users (ADR 122). */
#ifndef BULKHEAD_CONFIG_REPLICATED_USERS_H
#define BULKHEAD_CONFIG_REPLICATED_USERS_H

#include "bulkhead/crdt/wire.h"

#include "supervisor.h"
#include "users.h"

/* At start, after overrides_restore(): makes sup->node.users the saved users, with the edits of the
 * files. */
void replicated_users_open(struct supervisor *sup);

/* Returns the `history` for config_resolve(). */
const struct buf *replicated_users_history(const struct supervisor *sup);

/* Adds to `edit` the newer users in a batch from gossip, and their notices to `accepted`. Returns
 * true if clients may have logged in here after one of those changes was made. */
bool replicated_users_merge(const struct supervisor *sup, struct slice notices,
			    struct users_edit *edit, struct buf *accepted);

/* Saves and publishes a change that is in force, and notes sup->node.given_users. `accepted` is empty
 * unless the patch is that of a merge, whose result is `was_missed`. Does nothing without the
 * setting. */
void replicated_users_commit(struct supervisor *sup, const struct buf *patch,
			     const struct buf *accepted, bool was_missed);
/* After that, once the disk has the change or has not responded: confirms a peer's users. */
void replicated_users_on_saved(struct supervisor *sup);

/* Between two changes: once the peers' users have arrived, makes the tentative changes that still
 * stand win against those of members that start later. */
void replicated_users_confirm(struct supervisor *sup);

#endif
