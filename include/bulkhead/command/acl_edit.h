/* Applies an edit of a user's permissions to a user that commands have changed since (ADR 153).
 * `base` is the user before both, and `edited` is `base` with only the edit. Pure. */
#ifndef BULKHEAD_COMMAND_ACL_EDIT_H
#define BULKHEAD_COMMAND_ACL_EDIT_H

#include "bulkhead/command/acl.h"

/* Initializes *ret with the resulting selectors. The caller frees it. */
void acl_edit_apply(const struct acl_user *base, const struct acl_user *running,
		    const struct acl_user *edited, struct acl_user *ret);

/* Returns true if `result` allows less than `running` in a part in which that exceeds `base`. */
bool acl_edit_drops_grant(const struct acl_user *base, const struct acl_user *running,
			  const struct acl_user *result);

#endif
