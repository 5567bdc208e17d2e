/* The file in which a search process saves its indexes for its successor (ADR 200). */
#ifndef BULKHEAD_SUPERVISOR_SEARCH_SAVED_H
#define BULKHEAD_SUPERVISOR_SEARCH_SAVED_H

#include "bulkhead/ipc/searchpage.h"
#include "supervisor.h"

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

#endif
