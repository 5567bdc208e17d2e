/* The interface of src/proxy/redirect, with a section for each file. */
#ifndef BULKHEAD_PROXY_REDIRECT_REDIRECT_H
#define BULKHEAD_PROXY_REDIRECT_REDIRECT_H

#include "bulkhead/mesh/routes.h"
#include "bulkhead/redis_cluster/footprint.h"
#include "bulkhead/redis_cluster/topology.h"
#include "proxy.h"

/* ---- redirect.c ---- */

/* The proxy in cluster mode: which commands run on this node, and what happens to clients when a
 * partition moves away. */

/* Once, before the first client. */
void redirect_start(void);
/* With proxy.may_redirect, before each command. Returns true if the node has just started and
 * the command needs the routes, which have not arrived. */
bool redirect_must_wait(const struct command *cmd, uint32_t argc, const struct arg *argv);
/* Likewise, while the node is catching up with its peers. Returns true if the command needs data
 * that is not served here yet; with `may_move`, only if no other node serves it either. */
bool redirect_needs_catch_up(const struct command *cmd, uint32_t argc, const struct arg *argv,
			     bool may_move);
/* After those. Returns true if the command must not run here and has been answered. Otherwise it
 * notes the command's partitions for WAIT, WATCH and the load figures. */
bool redirect_command(struct client *c, const struct command *cmd, uint32_t argc,
		      const struct arg *argv);
/* Returns the error that replaces LOADING, or NULL for a command without keys. Cluster clients
 * retry after MOVED and CLUSTERDOWN, but some pass LOADING on to the application. */
const char *redirect_while_loading(const struct client *c, const struct command *cmd, uint32_t argc,
				   const struct arg *argv);
/* Returns the partitions for which the command needs their primary. */
struct partset redirect_needs_primary(const struct client *c, const struct command *cmd,
				      uint32_t argc, const struct arg *argv);
/* Returns true if the command has a slot for which redirect_command() can name the primary. */
bool redirect_has_slot(const struct client *c, const struct command *cmd, uint32_t argc,
		       const struct arg *argv);
/* The client has been taken over from the previous proxy process. */
void redirect_restore(struct client *c);
/* If the client is an import, tells it that the node has stepped down, and ends its connection. */
void redirect_dismiss_importer(struct client *c);
/* Releases the clients of partitions that this node has stopped serving. */
void redirect_cron(void);

/* Returns the current routes. Without cluster mode they matter only with `has_primary`. */
const struct topology *redirect_topology(void);

/* Gossip that has stalled cannot say that the sole primary has lost the majority, so the topology
 * assumes it while gossip is silent. Returns true if the topology has changed. */
bool redirect_watch_gossip(bool is_silent);
struct caller redirect_caller(const struct client *c);

/* ---- primary.c ---- */

/* The proxy under `writers = primary`: it holds writes while the primary changes, tells gossip when
 * its requests have drained, and without cluster mode makes the node a primary or a replica. */

/* Once a turn, on a member; sets proxy.has_primary. Returns true if held commands may go on. */
bool primary_step(void);
/* Tells gossip that the requests from before HOLD_FAILOVER have ended. */
void primary_note_drained(void);
/* Before each command. Returns false if primary_holds() would let any command run. */
bool primary_may_hold(void);
/* After primary_may_hold(). Returns true if the command must wait. Otherwise *ret_error is its
 * refusal, or NULL. */
bool primary_holds(const struct client *c, const struct command *cmd, uint32_t argc,
		   const struct arg *argv, const char **ret_error);

/* Returns the routes if the node is the primary or a replica of all keys, and else NULL. */
const struct mesh_routes *primary_roles(void);
/* Returns true if the node calls itself a replica, in a cluster or under replicaof. */
bool primary_is_elsewhere(void);
/* The client is being told the node's role. If that is "replica", it may be disconnected when the
 * node is promoted. */
void primary_note_role_told(struct client *c);
/* Passes an order to gossip. The successor is that node, or with 0 the best one. */
void primary_order(enum failover_order order, unsigned node_id, uint64_t timeout_ms);
/* The client has been sent that error. */
void primary_note_refusal(struct client *c);

/* ---- strong.c ---- */

/* What `consistency = strong` asks of a proxy. The workers hold replies for the majority
 * (worker/request/hold.c); the proxy turns those that they gave up into errors. */

#define ERR_REPLICA_READ \
	"READONLY this node is a replica: use the primary, or send READONLY to accept stale reads"

/* The error for a command that has not run, because there is no majority. */
const char *strong_no_quorum(void);

/* Returns true if the command's reply depends on replicated data, or it changes some. */
bool strong_covers(const struct command *cmd);

/* Returns the error that replaces a reply with these flags (enum reply_flag), or NULL. */
const char *strong_reply_error(const struct pending *p, uint16_t flags);

/* A record of the shard had REPLY_IS_UNCOMMITTED. Until more is committed there, the node counts as
 * stalled: it refuses commands even under a lease, since their outcome would be uncertain. */
void strong_note_uncommitted(const struct shard_link *l);
bool strong_is_stalled(void);

/* Returns true if the shards were far ahead of the majority at the last strong_look(). A client
 * with requests in flight then waits for them. Otherwise a bulk load would overrun the backlog, and
 * all replicas would need a state sync at once. */
bool strong_is_congested(void);
void strong_look(void);

/* After a direct read of `shards`: returns true if the client may have the reply. `leadership` is
 * gossippage_leadership() from before the read. */
bool strong_confirms_read(const struct client *c, uint64_t shards, uint64_t leadership);

/* ---- torn.c ---- */

/* Reads on a replica that is loading or torn (ADR 171). */

/* Before each command, with proxy.has_primary. Returns the closed partitions, or NULL for none. */
const struct partset *torn_look(void);
/* After a direct read of several keys. Returns false if a partition may have closed since the last
 * look. */
bool torn_is_unchanged(void);
/* On a member. Returns true if commands that wait may go on. */
bool torn_step(void);

#endif
