/* The part of config_resolve() that concerns one user. All functions are pure. */
#ifndef BULKHEAD_CONFIG_RESOLVE_USER_H
#define BULKHEAD_CONFIG_RESOLVE_USER_H

#include "bulkhead/command/acl.h"

#include "users_text.h"

struct user_edit {
	struct arg name;
	const struct buf *base, *running, *files, *history; /* as in struct config_inputs */
	bool is_loaded; /* by ACL LOAD: edited permissions replace the running ones */

	bool is_default; /* only then are the next members set */
	bool keeps_auth; /* the edit must not end authentication */
	/* The cluster has the new requirepass beside the old one, and a start must not end that. */
	bool is_rotating;
	const char *new_password;     /* a requirepass that is new even if `base` has it; or NULL */
	const char *retired_password; /* a requirepass that CONFIG SET has replaced; or NULL */
};

/* Appends the user's line, or its deletion, to `patch`. Returns NULL, or a warning if some of the
 * edit or of the run-time changes is dropped. */
const char *resolve_user(const struct user_edit *edit, struct buf *patch);

/* What `running` lacks of the difference between `base` and `files`. */
enum edit_gap {
	GAP_NONE,
	GAP_RETIRED,  /* a configured password; it may have been retired */
	GAP_ROTATING, /* it has the new password, and still the old one */
	GAP_OTHER,
	GAP__COUNT
};

enum edit_gap resolve_user_gap(const struct user_edit *edit);
/* Returns what an operator can do about it. */
const char *resolve_user_advice(enum edit_gap gap);

/* Appends a change to a history: the digests of the new line, and of the removed passwords. */
void resolve_user_note_change(const struct users_entry *line, const struct acl_user *before,
			      const struct acl_user *after, struct buf *history);

/* Returns true if the change adds a password that one in the history has removed. */
bool resolve_user_restores_password(const struct arg *name, const struct acl_user *before,
				    const struct acl_user *after, const struct buf *history);

#endif
