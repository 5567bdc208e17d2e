/* Lines in the text of users (users.h), and patches to it. A patch is such a text too: it has the
 * new line of each user that changes, with USERS_DELETED as the rules of one that is removed. */
#ifndef BULKHEAD_CONFIG_USERS_TEXT_H
#define BULKHEAD_CONFIG_USERS_TEXT_H

#include <stdbool.h>
#include <stddef.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/command/table.h"

/* Offsets of a user's line. Without such a user, all are the place where the line belongs. */
struct users_line {
	size_t begin, rules, end;
	bool is_there;
};

struct users_entry {
	struct arg name, rules;
};

/* Reads the line at the offset *at, and moves that to the next. Returns false at the end. */
bool users_text_next(const struct buf *text, size_t *at, struct users_entry *ret);

/* A binary search. */
struct users_line users_text_find(const struct buf *text, const struct arg *name);
bool users_text_is_deletion(const struct buf *patch, const struct users_line *line);
size_t users_text_count(const struct buf *text);

/* Puts `line`, which may be empty, in the place of `old`. */
void users_text_replace(struct buf *text, const struct users_line *old, const struct buf *line);
/* Applies a patch in place. Moves only the lines that follow the first changed one, twice at most.
 */
void users_text_apply(struct buf *text, const struct buf *patch);
/* Appends the patch that turns `from` into `to`. */
void users_text_diff(const struct buf *from, const struct buf *to, struct buf *patch);
/* Appends the line that removes a user. */
void users_text_put_deletion(struct buf *patch, const struct arg *name);

#endif
