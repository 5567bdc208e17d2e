/* Makes a command wait for the clients that are blocked on several shards, and that earlier writes
 * have made ready (ADR 105). Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_YIELD_H
#define BULKHEAD_PROXY_YIELD_H

#include "proxy.h"

/* The ACL categories of the commands that can make a blocked client ready. */
enum {
	YIELD_PUSHERS = ACL_LIST | ACL_SORTEDSET | ACL_GEO | ACL_STREAM | ACL_KEYSPACE |
			ACL_SCRIPTING | ACL_TRANSACTION
};

extern uint32_t yield_categories; /* for yield_concerns() */

/* Call after reading a client's input, and before running its commands. */
void yield_look(void);

/* Returns false if no command of this row can make a blocked client ready, or notice one. */
static inline bool yield_concerns(const struct command *cmd)
{
	return cmd->acl & yield_categories;
}

/* For such a command. Returns DISPATCH_DONE if it may run now, or else how it has to wait. */
enum dispatch_result yield_admit(struct client *c, const struct command *cmd, uint32_t argc,
				 const struct arg *argv);
/* Returns the next parked client that may be resumed, or NULL. */
struct client *yield_next(void);

#endif
