/* A map from words or tags to values of a fixed size, which can also be searched by pattern.
 * A value never moves. Several threads may read while none writes. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_DICTIONARY_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_DICTIONARY_H

#include "eval/budget.h"
#include "text/pattern.h"

/* The words that one pattern may match by default. */
enum { DICTIONARY_EXPANSIONS_MAX = 100000 };

struct dictionary;

/* With `has_suffixes`, a pattern that starts with `*` does not read all words. That takes about 24
 * bytes for each character. */
struct dictionary *dictionary_create(size_t value_size, bool has_suffixes);
/* Prepares an empty dictionary for so many words. */
void dictionary_reserve(struct dictionary *d, size_t count);
/* Calls `fini`, unless it is NULL, for each value. */
void dictionary_destroy(struct dictionary *d, void (*fini)(void *value));

/* Turns `has_suffixes` on. */
void dictionary_index_suffixes(struct dictionary *d);
bool dictionary_has_suffixes(const struct dictionary *d);

/* Returns the word's value, or NULL. The cost does not depend on the number of words. */
void *dictionary_find(const struct dictionary *d, struct arg word);
/* Returns the word's value, which is zeroed if the word is new. */
void *dictionary_add(struct dictionary *d, struct arg word);
void dictionary_remove(struct dictionary *d, void *value);

size_t dictionary_count(const struct dictionary *d);
size_t dictionary_bytes(const struct dictionary *d);

struct dictionary_visitor {
	void (*visit)(void *context, struct arg word, void *value);
	void *context;
	struct search_budget *budget; /* the walk ends when it fails */
};

/* Visits all words, in byte order. */
void dictionary_walk(const struct dictionary *d, const struct dictionary_visitor *visitor);
/* Visits each matching word once. Too many of them fail the budget. */
void dictionary_expand(const struct dictionary *d, const struct text_pattern *pattern,
		       const struct dictionary_visitor *visitor);

#endif
