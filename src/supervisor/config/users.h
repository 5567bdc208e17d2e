/* The node's users as text: a line "user NAME RULES" for each (command/acl.h), sorted by name. This
 * is what proxies get, what ACL SAVE writes, and what lines in files are turned into.
 */
#ifndef BULKHEAD_SUPERVISOR_CONFIG_USERS_H
#define BULKHEAD_SUPERVISOR_CONFIG_USERS_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/command/table.h"

/* Makes the users that the configuration gives: those of `lines`, as settings_parse_file() has them
 * from the file `source`, or those of the ACL file. `dir` is where a relative name of that is
 * looked for; NULL: here. If none of them is "default", that user may do everything, with the
 * password `requirepass`. False: `errors` says why, without a line's end. May block on the disk. */
bool users_load(const struct settings *s, const char *source, const struct buf *lines,
		const char *dir, struct buf *out, struct buf *errors);

/* Each turns *users into what they are after the change. NULL, or why they stay as they were. */
const char *users_set(struct buf *users, const struct arg *name, uint32_t n,
		      const struct arg *rules, bool opens_channels);
const char *users_set_password(struct buf *users, const char *requirepass);
const char *users_copy_default(struct buf *users, const struct buf *from);
/* Returns how many there were. The user "default" stays. */
unsigned users_delete(struct buf *users, uint32_t n, const struct arg *names);

void users_copy(struct buf *to, const struct buf *from);
bool users_are_equal(const struct buf *a, const struct buf *b);
bool users_have_same_default(const struct buf *a, const struct buf *b);

/* False if a new connection is logged in as the default user without AUTH. */
bool users_require_auth(const struct buf *users);
#define USERS_AUTH_OFF "authentication is now disabled: the default user needs no password"

/* What a proxy's CONTROL_USERS (ipc/users.h) comes to. */
enum { USERS_ERROR_MAX = 5120 };
#define USERS_NOT_DELETED UINT_MAX
struct users_change {
	unsigned deleted;            /* by DELUSER; of others USERS_NOT_DELETED */
	bool must_load, must_save;   /* the caller is to read or write the ACL file */
	char error[USERS_ERROR_MAX]; /* empty: it is done */
};

/* *users are those that there are, and then those that there shall be. */
void users_change(const struct settings *s, const char *words, size_t len, struct buf *users,
		  struct users_change *ret);

#endif
