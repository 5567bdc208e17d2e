/* The interface of src/proxy/acl, with a section for each file. */
#ifndef BULKHEAD_PROXY_ACL_ACL_H
#define BULKHEAD_PROXY_ACL_ACL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"
#include "bulkhead/ipc/link_layout.h"
#include "bulkhead/ipc/proxypage.h"
#include "proxy.h"

struct client;
struct pending;
struct relay_question;

/* ---- acl_log.c ---- */

/* ACL LOG: what users were denied, and failed logins. Every proxy keeps the events of its own
 * clients; ACL LOG shows all of them as one list. Equal events within a minute are one entry.
 */

enum acl_log_context { ACL_LOG_TOPLEVEL, ACL_LOG_MULTI, ACL_LOG_LUA };

struct acl_event {
	enum acl_log_reason reason;
	enum acl_log_context context;
	struct arg object; /* the command, key or channel */
};

struct acl_entry {
	uint64_t id, count;
	uint64_t created_ms, updated_ms; /* wall clock */
	uint32_t reason, context;
	struct arg object, user, client;
};

/* `c` NULL: the connection is gone. */
void acl_log_add(const struct client *c, const struct arg *user, const struct acl_event *e);
/* A REPLY_DENIED of a script of p's. */
void acl_log_from_shard(const struct pending *p, const struct reply_head *head,
			const uint8_t *payload);

/* This proxy's entries and others' answers to RELAY_ACL_LOG_GET, newest first. Result and what it
 * points to are valid until the next call. */
size_t acl_log_collect(const struct buf *answers, unsigned n, const struct acl_entry **ret);

/* Messages; see relay.c. */
void acl_log_answer_get(const struct relay_question *q);
void acl_log_answer_reset(const struct relay_question *q);

/* ---- audit.c ---- */

/* The proxy's events for the audit log (ADR 154). Without audit-log, all functions do nothing. None
 * blocks. */

/* Records a failed login or a denial. `c` is NULL if the connection is gone. */
void audit_refusal(const struct client *c, const struct arg *user, const struct acl_event *event);
/* The same for BY and GET of SORT, which ACL LOG leaves out. */
void audit_refused_option(const struct client *c, const struct arg *user,
			  const struct command *cmd);

/* These enclose the execution of a command with TRAIT_AUDITED, which is recorded once it has its
 * reply. An attempt after which the client is parked needs no end. */
void audit_begin(const struct client *c, const struct command *cmd, uint32_t argc,
		 const struct arg *argv);
void audit_end(const struct client *c);

/* Returns true if the command, which has CMD_NO_AUTH, must wait for c's requests in flight. It may
 * change the user, to whom audit_from_shard() ascribes what they have run. */
bool audit_delays(const struct client *c, const struct command *cmd);

/* Takes a REPLY_AUDITED of p. */
void audit_from_shard(const struct pending *p, const uint8_t *payload, size_t len);

/* From the proxy's timer, and at its end: sends the summaries that are due. */
void audit_cron(void);

/* ---- changes.c ---- */

/* Sends ACL SETUSER and ACL DELUSER to the supervisor. Proxy only; nothing blocks. */

/* Returns true if the command need not wait for c's earlier ones, because it can join their batch.
 */
bool changes_may_join(const struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv);
/* Ends the handler of c's command `argv`. `words` are its request (ipc/users.h). */
void changes_submit(struct client *c, uint32_t argc, const struct arg *argv,
		    const struct buf *words);
/* Sends the open batch, if any. Call before the event loop sleeps. */
void changes_send(void);

/* ---- sentinel_access.c ---- */

/* Who may use sentinel-port. Its two users of its own are not in the table of users, so no client
 * of another port can become one of them. */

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

/* ---- users.c ---- */

/* The users (command/acl.h), as the supervisor has sent them, and whose clients they are.
 *
 * Every proxy has all of them, always the supervisor's newest; a change counts for connections that
 * are there at once. A client whose user may do everything costs nothing: CLIENT_RESTRICTED is
 * missing.
 */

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
