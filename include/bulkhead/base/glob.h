/*
 * Glob-style patterns as in KEYS, SCAN MATCH, PSUBSCRIBE and ACL rules.
 */
#ifndef BULKHEAD_BASE_GLOB_H
#define BULKHEAD_BASE_GLOB_H

#include <stdbool.h>
#include <stddef.h>

/*
 * Tells whether the whole string matches the whole pattern. Both are byte strings and may hold NUL.
 *
 *	*       any bytes, also none            ?       any one byte
 *	[a-c]   one byte of a set or range      [^a-c]  one byte that is not
 *	\x      the byte x itself, also inside a class
 *
 * A class that is not closed ends with the pattern; a '\' at the very end stands for itself. As in
 * Redis, an empty string matches the empty pattern only, not even "*". `nocase` ignores the case of
 * ASCII letters, except for an escaped byte inside a class. Bytes compare unsigned.
 *
 * The time is linear in patlen + slen, with one exception: a part between two stars that has '?' or
 * classes costs one more step per byte of the string for every 64 of its elements. With `nocase`,
 * so does plain text. Neither input may change during the call.
 */
bool glob_match(const char *pat, size_t patlen, const char *s, size_t slen, bool nocase);

enum { GLOB_PIECE_MAX = 1024 };
#define ERR_GLOB_TOO_COSTLY \
	"ERR pattern too complex: a part between two '*' that uses '?' or '[' can match at most " \
	"1024 bytes"

/* Returns true if such a part has more than GLOB_PIECE_MAX elements. A command refuses the pattern
 * then, unless it only matches strings that are known to be short. */
bool glob_is_too_costly(const char *pat, size_t patlen, bool nocase);

/* A private copy of a pattern, shortened so that the time of a match depends only on the length of
 * the string. For commands that match many strings. A zeroed one is the empty pattern. */
struct glob {
	char *text;
	size_t len;
	bool nocase;
};

void glob_init(struct glob *g, const void *pat, size_t patlen, bool nocase);
void glob_fini(struct glob *g);

static inline bool glob_matches(const struct glob *g, const void *s, size_t slen)
{
	return glob_match(g->text, g->len, s, slen, g->nocase);
}

#endif
