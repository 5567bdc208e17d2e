/* Compares the permissions of two users. Pure. */
#ifndef BULKHEAD_COMMAND_ACL_WITHIN_H
#define BULKHEAD_COMMAND_ACL_WITHIN_H

#include "bulkhead/command/acl.h"

/* Returns true only if `outer` may run every command line that `inner` may. Patterns and first
 * arguments are compared as text, so it can return false although that holds. */
bool acl_user_is_within(const struct acl_user *inner, const struct acl_user *outer);

/* Appends rules for permissions that are within those of both users. They are compared in the same
 * way, and selectors by their position, so the rules can allow less than both do. */
void acl_describe_common(const struct acl_user *a, const struct acl_user *b, struct buf *out);

#endif
