/* A sorted list of references to words or their suffixes, as an array of leaves. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_LEXICON_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_LEXICON_H

#include "bulkhead/search/schema/arguments.h"

enum { LEXICON_LEAF_ITEMS = 128 };

struct lexicon_word {
	uint32_t len;
	uint8_t bytes[];
};

struct lexicon_item {
	const struct lexicon_word *word;
	uint32_t offset; /* of the suffix */
	uint32_t head;   /* its first four bytes, big-endian, which save most visits to the word */
};

struct lexicon_leaf {
	uint32_t count; /* never 0 */
	struct lexicon_item items[LEXICON_LEAF_ITEMS];
};

/* It starts zeroed, except for the first member. */
struct lexicon {
	uint32_t key_bytes_max; /* only so many bytes of a suffix decide its place; at least 4 */
	uint32_t leaf_count;
	struct lexicon_leaf **leaves;
	size_t bytes;
};

struct lexicon_place {
	uint32_t leaf, item;
};

void lexicon_fini(struct lexicon *l);

/* The word must stay where it is until it is removed. */
void lexicon_add(struct lexicon *l, const struct lexicon_word *word, uint32_t offset);
void lexicon_remove(struct lexicon *l, const struct lexicon_word *word, uint32_t offset);

/* Return the first place of the items that start with a prefix, and the place after them. */
struct lexicon_place lexicon_begin(const struct lexicon *l, struct arg prefix);
struct lexicon_place lexicon_end(const struct lexicon *l, struct arg prefix);

/* Returns the item at a place and advances the place, or returns NULL from `end` on. */
const struct lexicon_item *lexicon_next(const struct lexicon *l, struct lexicon_place *place,
					struct lexicon_place end);

#endif
