/* HIGHLIGHT and SUMMARIZE: marks the words of a text that a query has matched, and cuts the text
 * down to the passages around them. */
#ifndef BULKHEAD_SEARCH_ENGINE_COMMAND_EXCERPT_H
#define BULKHEAD_SEARCH_ENGINE_COMMAND_EXCERPT_H

#include "command/request.h"

struct excerpt_tags {
	struct arg open, close;
};

struct excerpt_summary {
	uint32_t passages, words; /* FRAGS and LEN */
	struct arg separator;
};

/* What to do with one field. At least one member is set. */
struct excerpt_style {
	const struct excerpt_tags *tags;
	const struct excerpt_summary *summary;
};

/* Starts zeroed, and serves one request. */
struct excerpter {
	struct stop_words stop_words;
	struct stemmer stemmer;
	struct buf word, words, marks, passages, out;
	size_t charged_bytes; /* of those buffers */
};

/* Returns the new text of a hit's TEXT field. It is valid until the next call. */
struct arg excerpt_make(struct excerpter *x, struct search_request *r, const struct hit *hit,
			const struct schema_field *field, struct excerpt_style style,
			struct arg text);
/* Leaves it zeroed. */
void excerpter_fini(struct excerpter *x);

#endif
