/* Patterns for words and tags. Any thread. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_PATTERN_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_PATTERN_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/arg.h"

enum {
	TEXT_PATTERN_BYTES_MAX = 1024, /* of a wildcard or fuzzy pattern */
	TEXT_DISTANCE_MAX = 3,
};

enum text_pattern_kind {
	TEXT_EXACT,
	TEXT_PREFIX,
	TEXT_SUFFIX,
	TEXT_INFIX,
	TEXT_WILDCARD, /* `*` is any text, `?` one character, and a backslash escapes */
	TEXT_FUZZY,
};

struct text_pattern {
	struct arg text;
	enum text_pattern_kind kind;
	uint32_t distance; /* of TEXT_FUZZY: Levenshtein's, in characters */
};

/* Returns the bytes, possibly none, with which all matches start. */
struct arg text_pattern_prefix(const struct text_pattern *pattern);

/* Returns bytes, possibly none, that all matches contain. */
struct arg text_pattern_infix(const struct text_pattern *pattern);

struct text_verdict {
	bool is_match;
	uint32_t dead_bytes; /* if not 0: nothing matches that starts with so much of the word */
};

struct text_verdict text_pattern_test(const struct text_pattern *pattern, struct arg word);

static inline bool text_pattern_matches(const struct text_pattern *pattern, struct arg word)
{
	return text_pattern_test(pattern, word).is_match;
}

#endif
