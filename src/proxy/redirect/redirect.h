/* The proxy in cluster mode: which commands run on this node, and what happens to clients when a
 * partition moves away. */
#ifndef BULKHEAD_PROXY_REDIRECT_REDIRECT_H
#define BULKHEAD_PROXY_REDIRECT_REDIRECT_H

#include "bulkhead/redis_cluster/topology.h"
#include "proxy.h"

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

#endif
