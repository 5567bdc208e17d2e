/* How requirepass relates to a default user that the files define (ADR 110). `users` is the text of
 * users.h, and `lines` the text of a file. No I/O. */
#ifndef BULKHEAD_CONFIG_PASSWORD_H
#define BULKHEAD_CONFIG_PASSWORD_H

#include <stdbool.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/settings.h"

#define PASSWORD_RECORD_NAME "bulkhead.password" /* in the data directory */

#define PASSWORD_IGNORED \
	"requirepass has no effect, because the user default is defined with nopass or another " \
	"password; give both the same password, or remove one of the two"

/* Returns true if the default user is on, and has this among its passwords. */
bool password_is_valid(const struct buf *users, const char *password);

/* Returns true if requirepass is set, but clients log in as the default user only without it. */
bool password_is_ignored(const struct buf *users, const char *requirepass);

/* Appends the note that is saved with `users`, if the default user's password is `running`.
 * That is the requirepass in effect, and `configured` the one that a start would find. Otherwise
 * it keeps the note in `lines`, if that still holds. */
void password_put_note(const struct buf *users, const struct buf *lines, const char *running,
		       const char *configured, struct buf *out);

/* Returns true if `lines` has a copy of an earlier requirepass, or one saved without a note. */
bool password_needs_saving(const struct buf *users, const struct buf *lines,
			   const char *requirepass);

/* Replaces the noted password if s->requirepass has changed since, and updates s->password_record.
 * Returns NULL or an error text. */
const char *password_follow(struct buf *users, const struct buf *lines, struct settings *s);

#endif
