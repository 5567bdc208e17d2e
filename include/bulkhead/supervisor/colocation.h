/* Chooses the node's placement rule (base/colocate.h), which is then in node->settings. */
#ifndef BULKHEAD_SUPERVISOR_COLOCATION_H
#define BULKHEAD_SUPERVISOR_COLOCATION_H

#include "bulkhead/supervisor/node.h"

#define COLOCATION_MARK_NAME "bulkhead.complete"

/* At the start, before the data is opened. */
void colocation_open(struct node *node);
/* After that, before any role starts. */
void colocation_start(const struct node *node);

/* Resolves `auto` for data that has the rule `stored`. Returns true if the data must be rewritten
 * for another rule. */
bool colocation_choose(struct node *node, const char *stored);

/* Runs with the rule `stored` instead of the configured one, unless that was adopted. */
void colocation_postpone(struct node *node, const char *stored);
bool colocation_is_postponed(void);
/* Records that the previous run had postponed its change. Before the memory is taken over. */
void colocation_note_postponed(void);
bool colocation_was_postponed(void);

/* Returns true if this process may replace its rule with that of its cluster. */
bool colocation_may_adopt(const struct node *node);
void colocation_forbid_adoption(void);

/* Leaves the cluster's rule for the supervisor that this process executes next. Returns 0 or a
 * negative errno. */
int colocation_hand_over(const char *rule);

/* Returns false if a replication factor may have left the data without some partitions. */
bool colocation_is_complete(void);

/* Records that the node holds all partitions. */
void colocation_note_complete(void);

#endif
