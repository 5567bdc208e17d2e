/* The slot of the search process, which exists only while the node has indexes (ADR 129). */
#ifndef BULKHEAD_SUPERVISOR_SEARCH_SEARCH_H
#define BULKHEAD_SUPERVISOR_SEARCH_SEARCH_H

#include "supervisor.h"

/* Reserves the size that the indexes had before this start. Call it before the roles start. */
void search_reserve_memory(const struct supervisor *sup);

/* Starts or retires the process, and gives it a socket to each worker and proxy that lacks one.
 * Call it at each tick, and when a process has become ready. */
void search_reconcile(const struct node *node);
/* Likewise, but wants the process even without an index: a transaction may search one that it
 * creates and drops. */
void search_ask_for(struct supervisor *sup);

/* Returns true if the slot is in use and is not being shut down, so that it can be restarted. */
bool search_is_open(const struct supervisor *sup);

/* Reports an index that no process has begun to build. */
void search_check_health(const struct node *node, struct health *h);

/* Sends a starting process its graph cache and the saved indexes, if there are any. */
void search_greet(struct slot *search);

/* Resets what the dead process has published, except for its counters and its claim to memory. */
void search_note_death(struct slot *search);

#endif
