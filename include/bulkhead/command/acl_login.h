/* Compares the ways in which users (command/acl.h) can log in. Pure; not in constant time, so not
 * for a client's password. */
#ifndef BULKHEAD_COMMAND_ACL_LOGIN_H
#define BULKHEAD_COMMAND_ACL_LOGIN_H

#include <string.h>

#include "bulkhead/command/acl.h"

/* Returns true if one of the user's passwords has this hash. */
static inline bool acl_login_has_hash(const struct acl_user *u,
				      const uint8_t hash[HASH_SHA256_SIZE])
{
	for (uint32_t i = 0; i < u->password_count; i++) {
		if (memcmp(u->passwords[i], hash, HASH_SHA256_SIZE) == 0)
			return true;
	}
	return false;
}

/* Returns true if some login succeeds as `before`, but not as `after`. */
static inline bool acl_login_is_revoked(const struct acl_user *before, const struct acl_user *after)
{
	if (!before->is_on || (after->is_on && after->has_nopass))
		return false;
	for (uint32_t i = 0; i < before->password_count; i++) {
		if (!acl_login_has_hash(after, before->passwords[i]))
			return true;
	}
	return before->has_nopass || !after->is_on;
}

#endif
