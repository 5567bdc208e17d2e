/* Glob patterns as arguments of commands. */
#ifndef BULKHEAD_COMMAND_UTIL_PATTERN_H
#define BULKHEAD_COMMAND_UTIL_PATTERN_H

#include "bulkhead/base/glob.h"
#include "bulkhead/command/exec.h"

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
