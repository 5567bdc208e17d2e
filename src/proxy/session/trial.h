/* Lets a pipeline run past blocking commands, on the assumption that they find data (PROTOCOLS 4,
 * "Groups"). Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_SESSION_TRIAL_H
#define BULKHEAD_PROXY_SESSION_TRIAL_H

#include "proxy.h"

/* Returns true if c's running command, a blocking one, may open a trial. A refusal because of
 * earlier failures counts towards the end of their penalty. */
bool trial_may_open(struct client *c);
/* p, of its client's running command, becomes a member of a group. */
void trial_note_member(struct pending *p);
/* Closes c's trial if all its requests have ended. Call before running c's commands. */
void trial_settle(struct client *c);
/* Forgets what has been parsed of the next command, which has no big argument yet. */
void trial_restart_parser(struct client *c);
/* The group of p, a tentative member, has been aborted. Returns true if p is to be finished without
 * a reply, because its command is in the input again. False: it is not p's turn yet. */
bool trial_takes_back(struct pending *p);

#endif
