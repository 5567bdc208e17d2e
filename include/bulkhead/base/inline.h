/* Words of an inline command, or of a line of redis.conf. */
#ifndef BULKHEAD_BASE_INLINE_H
#define BULKHEAD_BASE_INLINE_H

#include <stddef.h>

struct inline_span {
	size_t offset, len;
};

enum inline_word {
	INLINE_WORD,
	INLINE_END,        /* only blanks were left */
	INLINE_UNBALANCED, /* a quote is not closed, or something follows one directly */
};

/*
 * Takes the next word of the line data[*pos .. end) and moves *pos behind it. Unquotes in place:
 * word->offset is where it starts in `data`, and it never needs more room than it had with quotes.
 */
enum inline_word inline_next(char *data, size_t end, size_t *pos, struct inline_span *word);

#endif
