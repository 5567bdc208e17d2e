/* The users (users.h) as CONFIG REWRITE and ACL SAVE write them. `s` has the settings in effect,
 * and `configured` is the requirepass that a start would find. No I/O. */
#ifndef BULKHEAD_CONFIG_USERS_SAVE_H
#define BULKHEAD_CONFIG_USERS_SAVE_H

#include "bulkhead/base/buf.h"
#include "bulkhead/base/settings.h"

/* Appends the lines of all users, which replace those in `old`. */
void users_save_all(const struct settings *s, const char *configured, const struct buf *users,
		    const struct buf *old, struct buf *out);

/* Appends the text of the ACL file `old`, with only the default user taken from `users`. */
void users_save_default(const struct settings *s, const char *configured, const struct buf *users,
			const struct buf *old, struct buf *out);

#endif
