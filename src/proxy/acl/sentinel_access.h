/* Who may use sentinel-port. Its two users of its own are not in the table of users, so no client
 * of another port can become one of them. */
#ifndef BULKHEAD_PROXY_ACL_SENTINEL_ACCESS_H
#define BULKHEAD_PROXY_ACL_SENTINEL_ACCESS_H

#include "proxy.h"

/* Returns true if the port has its own password, and so does not know the node's users. */
static inline bool sentinel_access_has_password(void)
{
	return proxy.settings.sentinel_requirepass[0] != '\0';
}

/* Returns the user for these credentials under sentinel-requirepass, or NULL. */
const struct user *sentinel_access_login(const struct arg *name, const struct arg *password);
/* Returns the user for clients without credentials, who may not fail over; or NULL. */
const struct user *sentinel_access_guest(void);
/* Returns how many clients the port has, in all proxies. */
uint64_t sentinel_access_clients(void);

#endif
