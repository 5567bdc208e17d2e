/* The ACL check for commands that reach all keys with a prefix, through an index. Any process. */
#ifndef BULKHEAD_COMMAND_ACL_PREFIX_H
#define BULKHEAD_COMMAND_ACL_PREFIX_H

#include "bulkhead/command/acl.h"

/* Returns true if one selector allows both the command line, and `access` (enum acl_access) to
 * every key that begins with `prefix`. */
bool acl_may_use_prefix(const struct acl_user *u, const struct command *cmd, uint32_t argc,
			const struct arg *argv, struct arg prefix, uint32_t access);

#endif
