/* The partitions that commands touch, and which node can run them. Proxies and workers. */
#ifndef BULKHEAD_REDIS_CLUSTER_FOOTPRINT_H
#define BULKHEAD_REDIS_CLUSTER_FOOTPRINT_H

#include "bulkhead/command/table.h"
#include "bulkhead/redis_cluster/topology.h"

#define ERR_CROSSSLOT "CROSSSLOT Keys in request don't hash to the same slot"

/* Of one command or several. Empty when zeroed. */
struct footprint {
	struct partset partitions;
	unsigned slot;               /* of the first key, by which clients route */
	bool has_script, lists_keys; /* by footprint_add_read() */
};

/* Adds the command's keys, its shard channels, and every partition in which a SORT pattern may find
 * a key. Malformed arguments add nothing. The arity must have been checked. */
void footprint_add(struct footprint *f, const struct command *cmd, uint32_t argc,
		   const struct arg *argv);

/* The same if the command is a script or only reads data. One without keys may read all. */
void footprint_add_read(struct footprint *f, const struct command *cmd, uint32_t argc,
			const struct arg *argv);
/* Returns true if those commands may read any of the partitions. In cluster mode, the keys that a
 * script has not declared are checked when it uses them, and SCAN lists only this node's slots. */
bool footprint_reads_any(const struct footprint *f, const struct partset *partitions,
			 const struct topology *t);

static inline bool footprint_is_served(const struct footprint *f, const struct topology *t)
{
	return partset_includes(&t->served, &f->partitions);
}

/* Returns the MOVED, CROSSSLOT or CLUSTERDOWN error for a footprint that is not served here. The
 * text is valid until the next call. */
const char *footprint_redirection(const struct footprint *f, const struct topology *t,
				  const struct caller *caller);
/* Likewise, the ASK or CLUSTERDOWN error that sends a command without keys to the partition's
 * primary. Some clients follow MOVED only by the command's keys. */
const char *footprint_ask(unsigned partition, const struct topology *t,
			  const struct caller *caller);
/* Likewise, the ASK for the member with this id. Returns NULL unless that is a peer that is up. */
const char *footprint_ask_peer(unsigned node_id, const struct topology *t,
			       const struct caller *caller);

#endif
