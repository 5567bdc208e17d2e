#include "session/loader.h"

#include "bulkhead/base/panic.h"
#include "client/client.h"

#define NAME "(loader)"

/* Not in the table of users: nobody can authenticate as it, and ACL changes do not affect it. */
struct user loader_user = { .name = { (const uint8_t *)NAME, sizeof(NAME) - 1 },
			    .is_unlimited = true };

void loader_accept(int fd)
{
	static const char rules[] = "on ~* &* +@all";
	struct client *c = client_create(
		&(struct accepted){ .fd = fd, .is_unix = true, .peer = "loader:0", .local = "" });

	acl_user_init(&loader_user.rights, false);
	if (acl_user_parse(&loader_user.rights, rules, sizeof(rules) - 1, false))
		panic("the loader's ACL rules are invalid");
	users_assign(c, &loader_user);
	c->flags |= CLIENT_AUTHENTICATED | CLIENT_NO_EVICT;
}
