/* The interface of src/proxy/commands, with a section for each file. */
#ifndef BULKHEAD_PROXY_COMMANDS_COMMANDS_H
#define BULKHEAD_PROXY_COMMANDS_COMMANDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/command/arg.h"
#include "bulkhead/command/table.h"
#include "multi/forecast.h"
#include "proxy.h"

struct latency_series;

/* ---- commands ---- */

/* Commands that the proxy answers by itself: one function per row of the command table that says
 * so, made from the rows themselves: a row without its function does not link, a function without
 * its row does not compile. What they share is here too.
 */

typedef void (*proxy_command_fn)(struct client *c, uint32_t argc, const struct arg *argv);

/* clang-format off */
/* ONLY_PROXY_##where(text) keeps the text only for the rows with RUN_PROXY. */
#define ONLY_PROXY_RUN_PROXY(...) __VA_ARGS__
#define ONLY_PROXY_RUN_CONTAINER(...)
#define ONLY_PROXY_RUN_ONE(...)
#define ONLY_PROXY_RUN_SPLIT(...)
#define ONLY_PROXY_RUN_ALL(...)
#define ONLY_PROXY_RUN_SCAN(...)
#define ONLY_PROXY_RUN_CHANNEL(...)
#define ONLY_PROXY_RUN_HOME(...)
#define ONLY_PROXY_RUN_HOME_ALL(...)
#define ONLY_PROXY_RUN_SCRIPT(...)

#define COMMAND(number, row, name, parent, arity, where, ...) \
	ONLY_PROXY_##where(void proxy_##row(struct client *, uint32_t, const struct arg *);)
#include "bulkhead/command/table.def"
#undef COMMAND
/* clang-format on */

/* ---- auth.c ---- */

/* May the client not run commands before it has given the password? */
bool auth_is_missing(struct client *c);
/* The state of a fresh connection: authenticated only if there is no password. */
void auth_reset(struct client *c);
/* Applies tls-auth-clients-user to a new TLS client. */
void auth_by_certificate(struct client *c);
/* Returns true if a client that has not logged in must wait for the cluster's users. */
bool auth_must_wait(const struct client *c);
/* Returns false if that wait lasts until another member starts. */
bool auth_wait_ends_soon(void);
/* At the end of that wait: treats those clients as if they had just connected. */
void auth_end_wait(void);

/* ---- client_commands.c ---- */

/* Returns the error for a name that a client may not have, or NULL. */
const char *client_name_refusal(const struct arg *name);
/* It has been checked. */
void client_set_name(struct client *c, const struct arg *name);

/* ---- connection_commands.c ---- */

/* Reads milliseconds that can be added to `now_ms`. False: an error was answered. */
bool client_parse_timeout(struct client *c, const struct arg *arg, uint64_t now_ms,
			  int64_t *ret_ms);

/* ---- for the unit tests ---- */

/* The chart of LATENCY GRAPH. */
void latency_graph(const char *event, const struct latency_series *s, uint64_t now_s,
		   struct buf *out);

#define ERR_SHUTDOWN "ERR Errors trying to SHUTDOWN. Check logs."
/* Answers the clients of a shutdown that was aborted, or closes them if the proxy stops. */
void shutdown_cron(void);
/* Answers the saves that have ended, without waiting for their timer. */
void save_review(void);
/* The on_done of a FLUSHALL: its reply waits for the save that the shards have requested. */
void save_after_flush(struct pending *p, void *arg);

/* ---- crdt_commands.c ---- */

/* What the proxy tells an import about other clients (ipc/import.h). */

/* Returns true if the command may write to a database that an import has reserved. */
bool crdt_import_refuses(const struct client *c, const struct command *cmd, uint32_t argc,
			 const struct arg *argv);
/* Reports the command to the supervisor if it may write. Returns false if it has to wait for an
 * import's flush. Due only in import mode. */
bool crdt_import_admits(const struct client *c, const struct command *cmd, uint32_t argc,
			const struct arg *argv);

/* ---- failover_commands.c ---- */

/* The reply to ROLE on a cluster member. */
void failover_write_role(const struct client *c, struct buf *out);

/* ---- forecast.c ---- */

/* What commands would do to a connection (multi/forecast.h). None of these has any other effect. */

/* Moves f past the command. Returns false if the rights at its place refuse it. */
bool forecast_pass(struct forecast *f, const struct command *cmd, uint32_t argc,
		   const struct arg *argv);
void forecast_free(struct forecast *f);
/* Returns NULL if there would be no user of that name. */
const struct user *forecast_find_user(const struct forecast *f, const struct arg *name);

/* These stand beside the handlers, whose checks they share. */
void forecast_auth(struct forecast *f, uint32_t argc, const struct arg *argv);
void forecast_hello(struct forecast *f, uint32_t argc, const struct arg *argv);
void forecast_tracking(struct forecast *f, uint32_t argc, const struct arg *argv);

/* ---- replicaof_commands.c ---- */

/* REPLICAOF, and what follows from it in a proxy (ADR 47). */

/* After the settings have changed: ends the waiting of clients that would write. */
void replicaof_unblock_writers(void);

/* The reply to ROLE, if replicaof is set. */
void replicaof_write_role(struct buf *out);

/* Answers the follower's REPLCONF SYNCED (ipc/follower.h). */
void replicaof_answer_synced(struct client *c, bool is_now);

#endif
