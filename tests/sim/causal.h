/* Causal mode in the simulator: the workers' part in rounds, and the checker. */
#ifndef BULKHEAD_TESTS_SIM_CAUSAL_H
#define BULKHEAD_TESTS_SIM_CAUSAL_H

#include "sim.h"

/* After sim_init(). `is_causal` sets the nodes' mode; the checker runs in both modes. */
void causal_enable(bool is_causal);
/* Also chooses how much a node holds back and how long it waits. */
void causal_enable_randomly(void);
/* Returns NULL in eventual mode. */
const struct round_host *causal_host(struct node *n);
/* Returns true if the node's proxies would keep clients out. */
bool causal_is_gated(const struct node *n);
/* Runs what comes before a client's request that arrives now. */
void causal_admit(struct worker *w);
/* The same for a part of the node's cross-shard transaction. */
void causal_admit_part(struct worker *w);
/* After a running worker has handled its socket: applies a round soon after it is decided. */
void causal_turn(struct worker *w);
/* Called with each message before a worker handles it. */
void causal_note_request(struct worker *w, struct slice message);
/* A tracked write has begun: it depends on all writes that its node has. */
void causal_note_write(struct node *n, unsigned write);
/* It is a part of the node's cross-shard transaction. */
void causal_note_part(struct node *n, unsigned write);
void causal_note_forgotten(const struct node *n);
void causal_note_warning(const char *line);
/* Runs until every node serves clients. */
void causal_check_open(void);
/* Prints how often the gate was used in this process. Returns the lowest count. */
uint64_t causal_report(void);

#endif
