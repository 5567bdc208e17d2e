/* Strong mode in the simulator: the replies that workers hold, the checker, and faults that aim at
 * the primary. */
#ifndef BULKHEAD_TESTS_SIM_STRONG_H
#define BULKHEAD_TESTS_SIM_STRONG_H

#include "sim.h"

/* Of the present run. */
struct strong_counts {
	uint64_t replies, uncertain; /* commands that were answered, and that never will be */
	uint64_t replied_us;         /* of the last write */
	uint64_t loss_term, lost_writes;
	bool is_torn; /* an operator had to go on with partial data */
};

extern struct strong_counts strong;

/* Before sim_start(). */
void strong_enable(void);

/* What the node's gossip page holds. */
const struct mesh_commit *strong_commit(const struct node *n);
void strong_after_step(struct node *n);
void strong_note_power_off(struct node *n);
void strong_note_loss(struct node *n, enum loss loss);
/* Returns false if the fault would leave no node that knows of the cluster. */
bool strong_may_lose(const struct node *n, enum loss loss);

/* Returns true if the node would run a command on the tag now. Its reply may never leave. */
bool strong_accepts(struct node *n, unsigned tag);
bool strong_accepts_all(struct node *n);
/* A tracked write has run. */
void strong_note_write(struct node *n, unsigned write);
/* Reads one tag, or with TAGS_MAX all in one transaction, if the node takes the command. */
void strong_read(struct node *n, unsigned tag);
bool strong_is_acknowledged(unsigned write);

/* Returns the node that has a lease, or NULL. */
struct node *strong_primary(void);
/* Shuts the node down cleanly. */
void strong_stop(struct node *n, uint64_t for_us);
/* Like faults_inject() and faults_report(). */
void strong_inject(void);
uint64_t strong_report(void);
/* After faults_heal(): there is a primary with every acknowledged write, and all nodes equal it. */
void strong_check_end(void);

#endif
