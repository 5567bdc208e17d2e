/* SSCAN, HSCAN and ZSCAN: what is the same for all collections. */
#ifndef BULKHEAD_COMMAND_UTIL_COLLECTION_SCAN_H
#define BULKHEAD_COMMAND_UTIL_COLLECTION_SCAN_H

#include "bulkhead/base/glob.h"
#include "bulkhead/store/entry.h"
#include "exec/exec-local.h"

struct collection_scan {
	const struct arg *pattern; /* NULL: all */
	struct glob glob;          /* of `pattern` */
	bool no_values;            /* NOVALUES, NOSCORES */
	int64_t count;
	uint64_t now_ms;
	uint64_t visited, found; /* elements looked at; parts of the reply */
	struct buf out;
};

/* Visits the elements of one step from the cursor and returns the next one, 0 at the end. */
typedef uint64_t (*collection_step_fn)(const struct entry *e, uint64_t cursor,
				       struct collection_scan *s);

/* For visitors: counts the element. Is its name asked for? */
bool collection_scan_takes(struct collection_scan *s, const void *name, uint64_t len);
/* One more part of the reply. */
void collection_scan_put(struct collection_scan *s, const void *bytes, uint64_t len);

/* Reads the options from argument 3 on, walks and replies. `e` is the collection, or NULL.
 * `omit_option` is the word that sets no_values, or NULL. */
void collection_scan(struct exec *x, const struct entry *e, uint64_t cursor,
		     collection_step_fn step, const char *omit_option);

#endif
