/* The simulator's part for sim.factor != 0. */
#ifndef BULKHEAD_TESTS_SIM_MOVES_H
#define BULKHEAD_TESTS_SIM_MOVES_H

#include "bulkhead/mesh/routes.h"
#include "sim.h"

enum { MOVES_NODES_MAX = NODES_MAX, HOT_RATE = 1000 };

/* Cleared by sim_init(). */
struct moves {
	unsigned factor_max;
	unsigned absent;              /* a bit per node that is not a member */
	uint64_t rate[BH_PARTITIONS]; /* commands per second on each node that serves it */
	uint64_t commands[MOVES_NODES_MAX][BH_PARTITIONS], sample_us[MOVES_NODES_MAX];
	uint64_t drops, dropped_us[MOVES_NODES_MAX][BH_PARTITIONS];
	unsigned writes_before_drop; /* so many commands arrive just ahead of a WORKER_DROP */
	bool was_dropped[WRITES_MAX];
	bool has_destroyed; /* durable data, on any node */
};

extern struct moves moves;

bool moves_holds(struct node *n, unsigned p);
bool moves_serves(const struct node *n, unsigned p);
unsigned moves_copies(unsigned p);
/* Returns true if a client's command for the tag runs on the node. */
bool moves_accepts(const struct node *n, unsigned tag);
/* After each step of the node's mesh. */
void moves_step(struct node *n);
/* Has the worker handle a message, and checks what that did. */
void moves_serve(struct worker *w, struct slice message, enum refusal pressure);
void moves_note_loss(enum loss loss);
/* Returns true if the acknowledgements of the peer in the slot do not cover the write. */
bool moves_may_lack(const struct node *n, unsigned slot, const struct node *peer, unsigned write);
/* Returns true if exactly the owners hold and serve each partition, with equal vectors. */
bool moves_are_over(void);
void moves_check_convergence(void);

#endif
