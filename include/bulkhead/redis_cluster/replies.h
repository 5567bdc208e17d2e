/* CLUSTER, ASKING, READONLY and READWRITE in cluster mode. A proxy answers them for clients, a
 * worker for scripts. */
#ifndef BULKHEAD_REDIS_CLUSTER_REPLIES_H
#define BULKHEAD_REDIS_CLUSTER_REPLIES_H

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"
#include "bulkhead/redis_cluster/topology.h"

enum { CLUSTER_ID_LEN = 40 };

struct cluster_id {
	char text[CLUSTER_ID_LEN + 1];
};

/* Returns the id that clients see for the node with this index, the same on every node. Each `kind`
 * gives another one. */
struct cluster_id cluster_id_of(const struct topology *t, const char *kind, unsigned node);

struct cluster_query {
	const struct topology *topology;
	struct caller caller;
	struct buf *out;
	int resp;
	const struct arg *argv; /* of the right arity */
};

/* Appends the reply to q->out and returns NULL, or returns a static error text and appends nothing.
 * `id` must be one of CLUSTER_ROWS (command/queries.h). */
const char *cluster_answer(enum command_id id, const struct cluster_query *q);

#endif
