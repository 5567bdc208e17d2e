/* The node's users as text: a line "user NAME RULES" for each (command/acl.h), sorted by name. This
 * is what proxies get, and what lines in files are turned into.
 */
#ifndef BULKHEAD_CONFIG_USERS_H
#define BULKHEAD_CONFIG_USERS_H

#include <stdbool.h>
#include <stddef.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/command/table.h"

extern const struct arg users_default_name;
bool users_is_default(const struct arg *name);

/* Makes the users that the configuration gives: those of `lines`, as settings_parse_file() has them
 * from the file `source`, or those of the ACL file. `dir` is where a relative name of that is
 * looked for; NULL: here. If none of them is "default", that user may do everything, with the
 * password `requirepass`. False: `errors` says why, without a line's end. Updates
 * s->password_record. May block on the disk. */
bool users_load(struct settings *s, const char *source, const struct buf *lines, const char *dir,
		struct buf *out, struct buf *errors);

/* Each turns *users into what they are after the change. NULL, or why they stay as they were. */
const char *users_set(struct buf *users, const struct arg *name, uint32_t n,
		      const struct arg *rules, bool opens_channels);
const char *users_set_password(struct buf *users, const char *requirepass);
const char *users_copy_default(struct buf *users, const struct buf *from);
/* Gives the default user the passwords that it has in `from`. */
const char *users_copy_passwords(struct buf *users, const struct buf *from);
/* Adds the default user with all permissions, unless it is defined. */
const char *users_add_default(struct buf *users, const char *requirepass);

/* Changes that leave `users` as they are, and are collected in a patch (users_text.h). All other
 * members begin as zero. The caller frees the patch. */
struct users_edit {
	const struct buf *users;
	struct buf patch;
	int64_t count; /* of `users`; 0: not counted yet */
	int64_t added_users, added_bytes;
};

/* Each returns NULL, or why it has changed nothing. */
const char *users_edit_set(struct users_edit *edit, const struct arg *name, uint32_t n,
			   const struct arg *rules, bool opens_channels);
const char *users_edit_set_password(struct users_edit *edit, const char *requirepass);
/* `rules` describe the whole user, as in its line. */
const char *users_edit_replace(struct users_edit *edit, const struct arg *name,
			       const struct arg *rules);
/* Returns false if there is no such user. The user "default" stays. */
bool users_edit_delete(struct users_edit *edit, const struct arg *name);

void users_copy(struct buf *to, const struct buf *from);
bool users_are_equal(const struct buf *a, const struct buf *b);
bool users_have_same_default(const struct buf *a, const struct buf *b);

/* Reads one user of a text or a patch. Returns false if it is missing or deleted; it is then off
 * and has no password. The caller calls acl_user_free(). */
struct acl_user;
bool users_parse(const struct buf *users, const struct arg *name, struct acl_user *ret);

/* False if a new connection is logged in as the default user without AUTH. */
bool users_require_auth(const struct buf *users);
#define USERS_AUTH_OFF "authentication is now disabled: the default user needs no password"

/* What a proxy's CONTROL_USERS (ipc/users.h) comes to. */
enum { USERS_ERROR_MAX = 5120 };
struct users_change {
	bool must_load, must_save; /* the caller is to read or write the ACL file */
	const char *error;         /* NULL: it is done */
};

/* Makes the changes in `edit`, and appends the reply in RESP unless it is +OK or the error. */
struct users_change users_change(const struct settings *s, const char *words, size_t len,
				 struct users_edit *edit, struct buf *reply);

#endif
