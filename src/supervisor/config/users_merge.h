/* Three-way merge of users (users.h): applies the files' edits to the running ones. No I/O. */
#ifndef BULKHEAD_SUPERVISOR_CONFIG_USERS_MERGE_H
#define BULKHEAD_SUPERVISOR_CONFIG_USERS_MERGE_H

#include <stdbool.h>

#include "bulkhead/base/buf.h"

enum { USERS_WARNINGS_BYTES_MAX = 1024 };

struct users_merge {
	const struct buf *base;    /* what the files gave last time */
	const struct buf *running; /* base with the run-time changes */
	const struct buf *files;   /* what they give now */
	/* The configured requirepass if one from CONFIG SET overrides it, or NULL. */
	const char *overridden_password;
};

/* Overwrites `out` with the result. Appends a line to `warnings`, which may be NULL, for each user
 * whose run-time changes are dropped. Returns NULL or an error text. */
const char *users_merge(const struct users_merge *m, struct buf *out, struct buf *warnings);

/* Gives the default user in `out` its passwords in the files, without those that were removed at
 * run time. Returns NULL or an error text. */
const char *users_merge_passwords(const struct users_merge *m, struct buf *out);

/* Returns true if the default users differ at most in their passwords. */
bool users_differ_only_in_passwords(const struct buf *base, const struct buf *files);

#endif
