/* Passwords in a command line, made unreadable before it is shown to anybody. */
#ifndef BULKHEAD_PROXY_UTIL_REDACT_H
#define BULKHEAD_PROXY_UTIL_REDACT_H

#include <stdint.h>

#include "bulkhead/command/table.h"

struct redacted {
	struct arg few[8];
	struct arg *many; /* heap, when `few` is too small */
};

/* The arguments with secrets replaced by "(redacted)": argv itself when there are none. Valid until
 * redact_end(). */
const struct arg *redact(struct redacted *r, const struct command *cmd, uint32_t argc,
			 const struct arg *argv);
void redact_end(struct redacted *r);

#endif
