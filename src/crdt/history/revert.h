#ifndef BULKHEAD_CRDT_HISTORY_REVERT_H
#define BULKHEAD_CRDT_HISTORY_REVERT_H

#include "bulkhead/crdt/history.h"
#include "replica-local.h"

/* What a merge does to one key. */
struct key_changes;

/* Begins as zeros. */
struct reversal {
	struct effect_tap tap;
	struct replica *r;
	struct buf keys;    /* struct key_changes, sorted */
	struct buf removed; /* the values of the list removal that is being made */
	bool is_real;       /* the trial is over */
	bool has_failed;    /* the merge has made a change that the trial did not show */
};

/* Orders writes by database and key. For qsort(). */
int compare_keys_of_writes(const void *a, const void *b);

/* Returns true if a value of that type can be restored without a copy. */
bool reversal_handles(enum value_type type);
/* Adds the write's key, if a copy of its value is worth avoiding. Keys come in sorted order, and
 * the write outlives the reversal. */
void reversal_consider(struct reversal *v, struct replica *r, const struct unsent_write *w);
/* These two enclose a merge: first a trial that is rolled back, then the real one. The second must
 * be called even if a shortage ends the merge. It may be called twice. */
void reversal_begin(struct reversal *v);
void reversal_end(struct reversal *v);
/* Between the two merges, and in the transaction of the second: notes the present state of what
 * will change. */
void reversal_prepare(struct reversal *v);

/* Returns NULL if the key needs a copy. After the trial. */
const struct key_changes *reversal_find(const struct reversal *v, const struct unsent_write *w);
/* Returns an estimate of the bytes that reverting writes. */
uint64_t key_changes_bytes(const struct key_changes *c);
/* Gives the key the value that it had before the real merge, by new writes. */
void key_changes_revert(struct replica *r, const struct key_changes *c);
void reversal_free(struct reversal *v);

#endif
