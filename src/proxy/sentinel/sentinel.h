/* The interface of src/proxy/sentinel, with a section for each file. */
#ifndef BULKHEAD_PROXY_SENTINEL_SENTINEL_H
#define BULKHEAD_PROXY_SENTINEL_SENTINEL_H

#include "bulkhead/redis_cluster/replies.h"
#include "proxy.h"

/* ---- sentinel.c ---- */

/* The commands of sentinel-port (docs/cluster/FAILOVER.md, ADR 78). None of them needs a shard,
 * so the port answers while the node loads its data or is paused. */

/* Returns true if the port has the command. `cmd` is NULL if the command table lacks `name`. */
bool sentinel_knows(const struct command *cmd, const struct arg *name);
/* Answers a command that the port has, and whose arity suits `cmd`. */
void sentinel_run(struct client *c, const struct command *cmd, uint32_t argc,
		  const struct arg *argv);

/* ---- channels.c ---- */

/* Subscriptions on sentinel-port. They are apart from the data's Pub/Sub, so that no client can
 * publish a false event, and events need no shard. */

/* Both answer the client. Without names, unsubscribing ends all subscriptions of the kind. */
void channels_subscribe(struct client *c, bool is_pattern, uint32_t count, const struct arg *names);
void channels_unsubscribe(struct client *c, bool is_pattern, uint32_t count,
			  const struct arg *names);
/* Sends the message once for each subscription of the client that matches. */
void channels_deliver(struct client *c, const char *channel, const char *message);
/* The client is being closed. */
void channels_forget(struct client *c);

/* ---- events.c ---- */

/* Tells the subscribers of sentinel-port what has changed in the cluster. */

/* Once a turn, if the port is open. */
void events_step(void);

/* ---- subcommands.c ---- */

/* The command SENTINEL. It is no row of the command table, because only sentinel-port knows it. */

/* Answers an authenticated client. */
void subcommands_run(struct client *c, uint32_t argc, const struct arg *argv);

/* ---- view.c ---- */

/* The cluster as a Sentinel client sees it: one master, its replicas, and a Sentinel on every node
 * that has a sentinel-port. Nodes are indexes into the routes, and 0 is this one. */

enum instance_role { INSTANCE_MASTER, INSTANCE_REPLICA, INSTANCE_SENTINEL };

/* One node in one role, at the address that a given client would use. */
struct instance {
	char name[MESH_ADDRESS_SIZE];
	char host[MESH_HOST_SIZE];
	unsigned port;
	struct cluster_id run_id;
	bool is_down;
};

/* Returns the name under which clients ask for the master. */
const char *view_name(void);
/* Without sentinel-master-name, the master also has the cluster's former names, one per line. */
void view_set_former_names(const char *lines, size_t len);
/* Makes the next of these the name in the view. After the last one it returns false, and the view
 * has the present name again. So callers must go through all. */
bool view_next_name(void);
/* Remembers the master. Call it whenever the routes have changed. */
void view_note_master(const struct topology *t);
/* Returns the master to name to a client: the present one, or else the last, as Redis Sentinel
 * does. Returns ROUTE_NONE if there was none, or if it is known not to lead any more. */
unsigned view_last_master(const struct topology *t);
/* The same, but without a master it ends the connection, and the caller must not reply. Only that
 * makes all clients ask another Sentinel: several take nil or an error as final. */
unsigned view_master_for(struct client *c, const struct topology *t);
/* Returns the master, or ROUTE_NONE if this node has no recent knowledge of one. */
unsigned view_master(const struct topology *t);
/* For a replica or a Sentinel: returns true if the node is listed as one. */
bool view_lists(const struct topology *t, unsigned node, enum instance_role role);
unsigned view_count(const struct topology *t, enum instance_role role);
/* A replica that has not caught up counts as down, so that no client reads from it. */
bool view_is_down(const struct topology *t, unsigned node, enum instance_role role);
struct instance view_instance(const struct topology *t, unsigned node, enum instance_role role,
			      const struct client *c);
/* "master", "slave" or "sentinel". */
const char *view_role_name(enum instance_role role);
/* Returns failover-quorum, and in *ret_heard how many members this node hears; 0 if gossip is
 * down. */
unsigned view_quorum(unsigned *ret_heard);

/* Writes the fields of SENTINEL MASTER, REPLICAS or SENTINELS for one node. */
void view_write(struct buf *out, const struct topology *t, unsigned node, enum instance_role role,
		const struct client *c);

#endif
