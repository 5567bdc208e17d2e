/* Scripted and random histories on a replica_net, for the tests of lists and streams. The keys are
 * k and {k}2, which share a partition.
 */
#ifndef BULKHEAD_TESTS_UNIT_REPLICA_SCRIPT_H
#define BULKHEAD_TESTS_UNIT_REPLICA_SCRIPT_H

#include "bulkhead/base/rand.h"
#include "replica_net.h"
#include "test_base.h"

/* The undo check compares the whole shard after each transaction. */
#ifdef BH_UNDO_CHECK
#define SCRIPT_ROUNDS(n) (1 + test_rounds(n) / 20)
#else
#define SCRIPT_ROUNDS(n) test_rounds(n)
#endif
#define COUNT_OF(array) (sizeof(array) / sizeof((array)[0]))

enum { SCRIPT_WRITERS = 3 };

/* Steps are separated by "; ":
 *
 *   1 COMMAND           on node 1, or with * on each node; must not fail
 *   1 COMMAND = WORDS   and the reply's strings and numbers are these; with ~ they contain these
 *   0>1                 node 0 sends what it has to node 1
 *   sync                every node does so to every other
 */
struct script {
	const char *steps;
	const char *planted_bug; /* that must make it fail, or NULL */
};

/* Random commands. Each # is a random number below 8, @ a value that is used once, and ^ a number
 * near the count of commands so far. */
struct workload {
	const char *const *commands;
	size_t commands_count;
	const char *quiesce;  /* run on every node before they are compared, or NULL */
	const char *views[2]; /* must answer the same everywhere */
};

/* Returns the strings and numbers of a reply, separated by blanks. Valid until the next call. */
const char *script_words(const char *reply);
void script_run(struct net *n, const char *steps, bool by_state);
/* Hands over a few deltas, or a state, between two random writers. */
void script_gossip(struct net *n, struct rng *rng);
/* Returns SEED of the environment, or 1. */
uint64_t script_seed(void);

/* Runs each script by deltas and by states; in the `fault` variant also with its planted bug. */
void script_check_all(const struct script *scripts, size_t count);
/* Concurrent histories converge, obey the merge laws, replay from the WAL and leave no metadata. */
void script_check_convergence(const struct workload *w);
/* A lone writer answers like a standalone shard, and its peers end up equal. */
void script_check_lone_writer(const struct workload *w);
/* Damaged deltas and states are refused without a trace, or leave a valid keyspace. */
void script_check_damage(const struct workload *w);

#endif
