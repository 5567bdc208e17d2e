/* The interface of src/command/util, with a section for each file. */
#ifndef BULKHEAD_COMMAND_UTIL_UTIL_H
#define BULKHEAD_COMMAND_UTIL_UTIL_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/store/entry.h"
#include "exec/exec-local.h"

struct kept_text_block;

/* ---- collection_scan.c ---- */

/* SSCAN, HSCAN and ZSCAN: what is the same for all collections. */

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

/* ---- kept_text.c ---- */

/* Texts that an operation needs until its end. Those in an arena, of whatever shard, or in a
 * proxy's copy of a value stay readable until then. Others are the digits of numbers, and are
 * copied. */

struct kept_texts {
	struct kept_text_block *blocks; /* NULL: none yet */
};

/* `bytes`, or where their copy is: until kept_text_fini(). */
const uint8_t *kept_text(struct kept_texts *t, const void *bytes, uint64_t len);
/* Replaces *bytes, the expansion of a compressed value, by a copy that lasts as long. Returns false
 * if the command has been aborted for lack of memory. */
bool kept_copy(struct exec *x, struct kept_texts *t, const uint8_t **bytes, uint64_t len);
void kept_text_fini(struct kept_texts *t);

/* ---- pattern ---- */

/* Glob patterns as arguments of commands. */

/* Initializes *ret, for the caller to pass to glob_fini(). Returns false after replying with an
 * error; *ret is then empty. */
static inline bool pattern_read(struct exec *x, const struct arg *a, bool nocase, struct glob *ret)
{
	glob_init(ret, a->ptr, a->len, nocase);
	if (!glob_is_too_costly(ret->text, ret->len, nocase))
		return true;
	glob_fini(ret);
	exec_error(x, ERR_GLOB_TOO_COSTLY);
	return false;
}

#endif
