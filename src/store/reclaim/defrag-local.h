/* Building blocks of a defragmentation pass. All run in the open transaction. */
#ifndef BULKHEAD_STORE_RECLAIM_DEFRAG_LOCAL_H
#define BULKHEAD_STORE_RECLAIM_DEFRAG_LOCAL_H

#include "bulkhead/store/defrag.h"
#include "bulkhead/store/dict.h"
#include "bulkhead/store/otree.h"

/* Moves the block, if worthwhile, and returns its address. The old one stays readable until the
 * commit. */
void *defrag_block(struct defrag *d, void *old);
/* A `ref` is the address of a pointer in the arena. */
void defrag_set(struct defrag *d, void *ref, const void *block);
/* Moves the block that `ref` points to, if worthwhile, and updates `ref`. Returns the old address,
 * which stays readable until the commit, or NULL if the block stays. */
void *defrag_move(struct defrag *d, void *ref);

/* Gets the address of a tree item. It must not add to or remove from the container. */
typedef void (*defrag_visit_fn)(struct defrag *d, void *item, void *arg);
/* The same for an item of a dict. It may move the item, and returns its address. */
typedef void *(*defrag_item_fn)(struct defrag *d, void *item, void *arg);

/* Each moves the container's own blocks at *position, visits the items there (`visit` may be NULL)
 * and advances. At the end it resets *position to 0 and returns true. */
bool defrag_dict(struct defrag *d, struct dict *dict, uint64_t *position, defrag_item_fn visit,
		 void *arg);
bool defrag_otree(struct defrag *d, struct otree *t, const struct otree_type *type,
		  uint64_t *position, defrag_visit_fn visit, void *arg);

#endif
