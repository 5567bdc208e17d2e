#include "session/loader.h"

#define NAME "(loader)"

/* Not in the table of users: nobody can authenticate as it, and ACL changes do not affect it. */
struct user loader_user = { .name = { (const uint8_t *)NAME, sizeof(NAME) - 1 },
			    .is_unlimited = true };
