/* The users (command/acl.h), as the supervisor has sent them, and whose clients they are.
 *
 * Every proxy has all of them, always the supervisor's newest; a change counts for connections that
 * are there at once. A client whose user may do everything costs nothing: CLIENT_RESTRICTED is
 * missing.
 */
#ifndef BULKHEAD_PROXY_ACL_USERS_H
#define BULKHEAD_PROXY_ACL_USERS_H

#include <stdbool.h>
#include <stddef.h>

#include "proxy.h"

struct client;

/* Takes all users, or a patch to the present ones (ipc/users.h). */
void users_take(const char *text, size_t len);
size_t users_count(void);
const struct user *users_at(size_t i);
/* NULL: there is none of that name. */
const struct user *users_find(const struct arg *name);
const struct user *users_default(void);

/* Appends the rules that ACL SETUSER would give to `old`, which may be NULL. If it returns false,
 * it has appended the command's error instead. */
bool users_try_rules(const struct arg *name, const struct user *old, uint32_t n,
		     const struct arg *rules, bool opens_channels, struct buf *out);
/* Returns the user with those rules, without adding it, or NULL if they are invalid. */
struct user *users_draft(const struct arg *name, const struct user *old, uint32_t n,
			 const struct arg *rules, bool opens_channels);
void users_destroy(struct user *u);

/* From now on the client is this user's. */
void users_assign(struct client *c, const struct user *u);

/* Applies the present rules of c's user to its subscriptions and blocked command. May close c. */
void users_enforce(struct client *c);

/* Returns true while the node waits for the cluster's users, and nobody may log in. */
bool users_are_awaited(void);

/* May a client run commands without AUTH? */
bool users_are_open(void);

/* Why the rules of c's user are against the command line: the error, valid until the next call; or
 * NULL. It goes into the log of ACL LOG. */
const char *users_refusal(struct client *c, const struct command *cmd, uint32_t argc,
			  const struct arg *argv);
/* The verdict alone, without the log. */
bool users_allow(const struct client *c, const struct command *cmd, uint32_t argc,
		 const struct arg *argv);
/* The error for a command that was allowed when it was queued by MULTI; without the log. */
const char *users_refusal_by_exec(const struct client *c, const struct command *cmd, uint32_t argc,
				  const struct arg *argv);

#endif
