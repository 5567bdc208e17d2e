/* Sends commands to the request rings of their shards. */
#ifndef BULKHEAD_PROXY_ROUTING_ROUTE_H
#define BULKHEAD_PROXY_ROUTING_ROUTE_H

#include "proxy.h"

enum dispatch_result route(struct client *c, const struct command *cmd, uint32_t argc,
			   const struct arg *argv);
/* One request to one shard, outside the order over shards, answered through `p` (one part). The
 * head's command, db, resp, client and flags are given. */
bool route_head(struct pending *p, unsigned shard, const struct request_head *head, uint32_t argc,
		const struct arg *argv);
/* The same for no client. The caller may set on_done of the result. NULL: there is no room now. */
struct pending *route_to_shard(unsigned shard, const struct request_head *head, uint32_t argc,
			       const struct arg *argv);
/* Sends a request again: to one shard, or to several with a home. False: not now, or never, if
 * *refusal says why. Unless it is 0, first->body_unit is a block of p that holds the body for these
 * arguments. */
bool route_again(struct pending *p, const struct request_head *first, uint32_t flags,
		 const struct request_source *args, uint32_t argc, const char **refusal);
/* A shard_exec request (command/transaction.h) whose keys are of `shards`, home included; `flags`
 * (enum command_flag) are those of its commands, which the caller has passed to
 * queued_collect(). */
enum dispatch_result route_transaction(struct client *c, uint32_t flags, unsigned home,
				       uint64_t shards, uint32_t argc, const struct arg *argv);
/* An internal command of rows RUN_ALL in front of c's next one, without a reply; the arguments are
 * copied. False: there is no room for it now. */
bool route_silently(struct client *c, const struct command *cmd, uint32_t argc,
		    const struct arg *argv);
/* The same for no client, also of rows RUN_SPLIT, whose keys are of database `db`: the caller sets
 * on_done of what it returns, and gets the merged reply. NULL: there is no room for it now. */
struct pending *route_for_nobody(const struct command *cmd, unsigned db, uint32_t argc,
				 const struct arg *argv);
/* Like route_for_nobody(), for a command of rows RUN_ALL that only these shards run. */
struct pending *route_to_some(const struct command *cmd, uint64_t shards, uint32_t argc,
			      const struct arg *argv);
unsigned route_shard_of(const void *key, size_t len);
uint64_t route_shards_of(const struct arg *argv, const struct key_ref *keys, int n);
uint64_t route_all_shards(void);

/* Like route(), for a script that cannot leave `shard` (scripts_confined_shard()). The client's
 * next command does not wait for it. */
enum dispatch_result route_confined(struct client *c, const struct command *cmd, unsigned shard,
				    uint32_t argc, const struct arg *argv);

#endif
