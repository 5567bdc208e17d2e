/* Comparison of replies. Every `reply` is one complete RESP value. */
#ifndef BULKHEAD_CTL_SHADOW_COMPARE_H
#define BULKHEAD_CTL_SHADOW_COMPARE_H

#include "shadow/call.h"

static inline bool reply_is_error(const char *reply)
{
	return reply[0] == '-' || reply[0] == '!';
}

/* Is it an error whose first word is `code`? */
bool reply_has_code(const char *reply, size_t len, const char *code);

/* Does `reply` mean the same as c->expected? Times may differ by `slack_ms`. Linear time. */
bool reply_matches(const struct call *c, const char *reply, size_t len, uint64_t slack_ms);

#endif
