/* May somebody run a command? This is the only place that knows. It is asked
 *
 *   when a client sends a command, to be run or to be queued by MULTI    proxy/dispatch.c
 *   for each queued command once more when EXEC comes                    proxy/multi/transaction.c
 *   by the worker, for the request and for each command of an EXEC       worker/request/serve.c,
 *   for each command that a script calls                                 script/call.c
 */
#ifndef BULKHEAD_COMMAND_PERMISSION_H
#define BULKHEAD_COMMAND_PERMISSION_H

#include <stdbool.h>

#include "bulkhead/command/acl.h"

/* What the sender may do. With a request they go to its shards; the user's rules only if it runs
 * scripts, for nobody else can run there what his proxy has not looked at. */
struct permissions {
	bool is_authenticated;
	bool may_debug;        /* enable-debug-command, and where the client comes from */
	bool is_read_only;     /* a client of a read-only replica; proxies and scripts check it */
	bool has_placed_rules; /* `user` may not be the client's: it is from a shard_rules */
	const struct acl_user *user; /* NULL: it may run everything */
	struct arg user_name;        /* if there are rules */
};

#define ERR_READ_ONLY_REPLICA "READONLY You can't write against a read only replica."

/* The error that refuses the command, with its code; or NULL. */
const char *permission_refusal(const struct permissions *p, const struct command *cmd);

/* Whether the rules of its user allow the command line; *ret_index as acl_check() has it. */
static inline enum acl_verdict permission_judge(const struct permissions *p,
						const struct command *cmd, uint32_t argc,
						const struct arg *argv, uint32_t *ret_index)
{
	return p->user ? acl_check(p->user, cmd, argc, argv, ret_index) : ACL_ALLOWED;
}

/* What the user is told who may not, without an error's code, unless it is about SORT; valid until
 * the next call. */
const char *permission_denial(const struct arg *user_name, const struct command *cmd,
			      enum acl_verdict verdict);

/* The error for these two verdicts, wherever the command comes from. */
#define PERMISSION_SORT_BY "ERR BY option of SORT denied due to insufficient ACL permissions."
#define PERMISSION_SORT_GET "ERR GET option of SORT denied due to insufficient ACL permissions."

#endif
