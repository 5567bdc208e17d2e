/* Rewrites a regular expression so that pcre2_dfa_match() reads its subject only once. */
#ifndef BULKHEAD_JSON_ONE_PASS_H
#define BULKHEAD_JSON_ONE_PASS_H

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdbool.h>

#include "bulkhead/base/buf.h"

/* Appends a pattern for PCRE2_ANCHORED that matches the same subjects. `code` is the text compiled
 * with PCRE2_AUTO_CALLOUT, and the text has a terminator. Returns false if the automaton might
 * answer differently. */
bool one_pass_translate(const pcre2_code *code, const struct buf *text, bool is_anchored,
			struct buf *out);

#endif
