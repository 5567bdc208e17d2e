/* The mutators of lists. A command opens the list of a key, makes any number of changes and closes
 * it; what all changes have in common (entry, stamp, counters, encoding) is done once.
 *
 * All functions: worker only, in the open transaction; see mutate.h.
 */
#ifndef BULKHEAD_TYPES_LIST_STORE_MUTATE_LIST_H
#define BULKHEAD_TYPES_LIST_STORE_MUTATE_LIST_H

#include "bulkhead/store/mutate.h"
#include "types/list/store/list.h"

struct list_edit {
	struct shard *sh;
	const struct key *key;
	struct entry *entry; /* NULL: the key is absent */
	struct pack *pack;   /* the value: this, or the next, or neither if there is none yet */
	struct list *list;
	uint64_t count; /* elements now */
	uint64_t rest;  /* that were not taken out of the value, because they were the last ones */
	uint64_t stamp; /* of the effects; 0: nobody wants them */
	/* The bytes that a new pack takes at least, if the caller knows what it will add. */
	uint64_t room;
	unsigned db;
};

/* When a long list that has become short goes back to one pack. */
enum list_fit {
	LIST_FIT_NOT,     /* not now */
	LIST_FIT_HALF,    /* if that is at most half full: after removals */
	LIST_FIT_EXACTLY, /* if it fits */
};

/* `e` is the live entry of `k`, a list, or NULL. */
void mut_list_open(struct list_edit *ed, struct shard *sh, unsigned db, const struct key *k,
		   struct entry *e);
/* Returns the key's entry; NULL if no element is left, then the key is gone. */
struct entry *mut_list_close(struct list_edit *ed, enum list_fit fit);

/* Says that n elements of `bytes` in all are about to be added, which decides the encoding. */
void mut_list_expect(struct list_edit *ed, uint64_t bytes, uint64_t n);
/* `bytes` may lie anywhere but in this list. */
void mut_list_push(struct list_edit *ed, bool at_head, const void *bytes, uint64_t len);
/* The place was found in this list since its last change; it does not hold any longer. */
void mut_list_insert(struct list_edit *ed, const struct list_place *place, bool is_behind,
		     const void *bytes, uint64_t len);
void mut_list_set(struct list_edit *ed, const struct list_place *place, const void *bytes,
		  uint64_t len);
/* Removes n elements from `index` on, which are there. After the last one the list can only be
 * closed. */
void mut_list_remove(struct list_edit *ed, uint64_t index, uint64_t n);
/* Removes up to `max` elements equal to `bytes`, on the way from the place to one end. Returns how
 * many. */
uint64_t mut_list_remove_equal(struct list_edit *ed, struct list_place place, bool to_head,
			       uint64_t max, const void *bytes, uint64_t len);

#endif
