/* Chooses the node's placement rule (base/colocate.h), which is then in sup->settings. */
#ifndef BULKHEAD_SUPERVISOR_COLOCATION_H
#define BULKHEAD_SUPERVISOR_COLOCATION_H

#include "supervisor.h"

/* At the start, before the data is opened. */
void colocation_open(struct supervisor *sup);

/* Resolves `auto` for data that has the rule `stored`. Returns true if the data must be rewritten
 * for another rule. */
bool colocation_choose(struct supervisor *sup, const char *stored);

/* Returns true if this process may replace its rule with that of its cluster. */
bool colocation_may_adopt(const struct supervisor *sup);

/* Leaves the cluster's rule for the supervisor that this process executes next. Returns 0 or a
 * negative errno. */
int colocation_hand_over(const char *rule);

/* Returns true if a replication factor may have left this node without some partitions. */
bool colocation_is_partial(void);

/* The node has caught up with its peers. */
void colocation_note_caught_up(const struct supervisor *sup);

#endif
