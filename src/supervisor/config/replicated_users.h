/* The setting replicate-users (ADR 122). */
#ifndef BULKHEAD_SUPERVISOR_CONFIG_REPLICATED_USERS_H
#define BULKHEAD_SUPERVISOR_CONFIG_REPLICATED_USERS_H

#include "bulkhead/crdt/wire.h"

#include "config/users.h"
#include "supervisor.h"

bool replicated_users_are_on(const struct settings *s);

/* At start, after overrides_restore(): makes sup->users the saved users, with the edits of the
 * files. */
void replicated_users_open(struct supervisor *sup);

/* Adds to `edit` the users that were edited in the files since they were last read. ACL LOAD also
 * resets the others, except "default", to `loaded`; a reload passes NULL. Returns NULL or an error.
 */
const char *replicated_users_follow_files(const struct supervisor *sup, const struct buf *files,
					  const struct buf *loaded, struct users_edit *edit,
					  struct buf *warnings);

/* Adds to `edit` the newer users in a batch from gossip, and their notices to `accepted`. Returns
 * true if clients may have logged in here after one of those changes was made. */
bool replicated_users_merge(const struct supervisor *sup, struct slice notices,
			    struct users_edit *edit, struct buf *accepted);

/* Saves and publishes a change that is in force, and notes sup->given_users. `accepted` is empty
 * unless the patch is that of a merge. Does nothing without the setting. */
void replicated_users_commit(struct supervisor *sup, const struct buf *patch,
			     const struct buf *accepted);

/* Between two changes: once the peers' users have arrived, makes the tentative changes that still
 * stand win against those of members that start later. */
void replicated_users_confirm(struct supervisor *sup);

#endif
