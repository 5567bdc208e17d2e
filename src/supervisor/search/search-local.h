/* The search process and its saved indexes. */
#ifndef BULKHEAD_SUPERVISOR_SEARCH_SEARCH_LOCAL_H
#define BULKHEAD_SUPERVISOR_SEARCH_SEARCH_LOCAL_H

#include "bulkhead/ipc/searchpage.h"

#include "supervisor.h"

/* ---- saved.c ---- */
/* The file in which a search process saves its indexes for its successor (ADR 200). */

/* Takes the file from the supervisor that has executed this one. Before fdstore_discard(). */
void saved_indexes_adopt(void);
/* Opens the file for the next save in the background, if that belongs on the disk. */
void saved_indexes_prepare(const struct supervisor *sup);

/* Asks the process, if one runs, to save its indexes. Call it before STOP. */
void saved_indexes_ask(struct supervisor *sup, enum search_save reason);
/* Returns true until it has done that for an upgrade, but at most for shutdown-deadline-ms. */
bool saved_indexes_are_awaited(const struct supervisor *sup);
/* Handles its CONTROL_SEARCH_SAVE. */
void saved_indexes_on_done(struct slot *search, const struct control_message *msg);

/* Gives the file to a starting process, or frees it if that is NULL. */
void saved_indexes_pass_on(struct slot *search);

/* ---- search.c ---- */
/* The slot of the search process, which exists only while the node has indexes (ADR 129). */

/* Reserves the size that the indexes had before this start. Call it before the roles start. */
void search_reserve_memory(const struct supervisor *sup);

/* Starts or retires the process, and gives it a socket to each worker and proxy that lacks one.
 * Call it at each tick, and when a process has become ready. */
void search_reconcile(const struct node *node);
/* Likewise, but wants the process even without an index: a transaction may search one that it
 * creates and drops. */
void search_ask_for(struct slot *proxy, const struct control_message *msg);

/* Returns true if the slot is in use and is not being shut down, so that it can be restarted. */
bool search_is_open(const struct supervisor *sup);

/* Reports an index that no process has begun to build. */
void search_check_health(const struct node *node, struct health *h);

/* Sends a starting process its graph cache and the saved indexes, if there are any. */
void search_greet(struct slot *search);

/* Resets what the dead process has published, except for its counters and its claim to memory. */
void search_note_death(struct slot *search);

#endif
