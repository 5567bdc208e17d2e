/* Finds the edits of a member's configured users that the cluster's users lack, for health. */
#ifndef BULKHEAD_CONFIG_DROPPED_EDITS_H
#define BULKHEAD_CONFIG_DROPPED_EDITS_H

#include "resolve_user.h"
#include "supervisor.h"

/* At start: reads the edits that the last run has left. They are void without its users. */
void dropped_edits_open(const struct supervisor *sup, bool has_saved_users);

/* Before the review of a change that was made later than the edits: forgets those edits of the
 * patch's users that were in force. */
void dropped_edits_supersede(const struct buf *patch);

/* After each change of sup->node.users. If sup->node.given_users has changed too, `base` has the previous
 * ones; otherwise it is NULL. */
void dropped_edits_review(const struct supervisor *sup, const struct buf *base);

/* Returns the users concerned, as a text (users_text.h) of which only the names count. */
const struct buf *dropped_edits_users(void);
/* Returns what one of them lacks. */
enum edit_gap dropped_edits_gap(const struct supervisor *sup, const struct arg *name);

#endif
