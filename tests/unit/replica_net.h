/* Replicas in one process, one shard each, whose deltas and states the test hands over itself. Node
 * i has id i + 1. All share one clock, which each command moves by a millisecond. Panics instead of
 * failing.
 */
#ifndef BULKHEAD_TESTS_UNIT_REPLICA_NET_H
#define BULKHEAD_TESTS_UNIT_REPLICA_NET_H

#include "bulkhead/crdt/replica.h"
#include "bulkhead/store/effect.h"
#include "harness.h"

enum { NET_NODES_MAX = 8 };

struct net_node {
	struct effect_sink sink;
	struct harness h;
	struct replica *replica;
	struct buf wal;               /* the effects of all committed transactions */
	uint64_t sent[NET_NODES_MAX]; /* backlog positions */
};

struct net {
	unsigned count;
	uint64_t now_ms;
	struct net_node node[NET_NODES_MAX];
};

/* The version of the peer protocol that nodes are told when they start; the newest by default. */
extern unsigned net_protocol;

void net_open(struct net *n, unsigned count);
/* Verifies each keyspace first. */
void net_close(struct net *n);

/* Tells the node that the cluster uses that version. */
void net_set_protocol(struct net *n, unsigned node, unsigned version);

/* Runs a command line; returns its reply, valid until the node's next command. */
const char *net_run(struct net *n, unsigned node, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
void net_run_argv(struct net *n, unsigned node, uint32_t argc, const struct arg *argv);

/* Delivers up to `max` further deltas of the sender's backlog, relayed ones included; those whose
 * context is missing are dropped. Returns their bytes. */
uint64_t net_send_deltas(struct net *n, unsigned from, unsigned to, uint64_t max);
/* Merges the state of every partition. */
void net_send_state(struct net *n, unsigned from, unsigned to);
/* Brings all nodes up to date: by deltas as far as they reach, or by states alone. */
void net_sync(struct net *n, bool by_state);
/* Syncs, tells every node that everything so far is stable, and removes the garbage. */
void net_settle(struct net *n);
/* Folds the metadata as if it had long been quiet. */
void net_fold(struct net *n, unsigned node);
/* Recovers the node from the first `wal_bytes` of its WAL, an earlier wal.len, in a new epoch. */
void net_recover(struct net *n, unsigned node, size_t wal_bytes);

/* Returns NULL if clients read the same on both nodes, else a key that differs. HyperLogLogs are
 * compared by registers, streams by entries and, once these are replicated in full, groups. */
const char *net_difference(struct net *n, unsigned a, unsigned b);
/* The same comparison for one key, which `a` has. */
bool net_same_key(struct harness *a, struct harness *b, unsigned db, const struct key *k);
/* Returns the number of keys in hidden databases. */
uint64_t net_metadata(const struct net *n, unsigned node);

#endif
