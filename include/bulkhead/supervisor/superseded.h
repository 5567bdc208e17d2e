/* An online reshard changes `shards` or `colocate`, while the configuration still names an earlier
 * value. A file for each setting makes the new value outlast such a *superseded* one. Any other
 * configured value is a new wish, and the start rewrites the data for it. */
#ifndef BULKHEAD_SUPERVISOR_SUPERSEDED_H
#define BULKHEAD_SUPERVISOR_SUPERSEDED_H

#include "bulkhead/supervisor/node.h"

/* At the start, before colocation_open() and after nodepage_open(). In between, a superseded value
 * is like `auto`: the data decides. Both block on the disk. */
void superseded_open(struct node *node);
void superseded_start(struct node *node);

/* Returns true if a reshard has replaced that value. It takes any setting. */
bool superseded_has(enum settings_id id, const char *value);

/* Replaces the superseded values in `files` by those in use. */
void superseded_replace(const struct node *node, struct settings *files);

/* Records the value in use. With `will_change`, it and the configured one become superseded. */
void superseded_save(const struct node *node, enum settings_id id, bool will_change);
/* Returns 0 once that is durable, -EINPROGRESS, or another negative errno. */
int superseded_result(enum settings_id id);

#endif
