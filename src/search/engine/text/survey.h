/* Estimates the memory that the words and tags of one document take, without indexing them. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_SURVEY_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_SURVEY_H

#include "bulkhead/search/engine/engine.h"

struct dictionary;

struct survey {
	struct search_cost cost;
	uint8_t *seen; /* a bit for each term, by its hash */
	uint64_t bit_count;
};

/* Allocates a quarter of the document's size. */
void survey_init(struct survey *s, size_t document_bytes);
void survey_fini(struct survey *s);
/* Counts memory that does not depend on what the index has. */
void survey_add_bytes(struct survey *s, uint64_t bytes);
/* Counts a term of `d`, or returns false if it has been counted. `salt` tells the dictionaries
 * apart. */
bool survey_add_term(struct survey *s, const struct dictionary *d, uint32_t salt, struct arg term);

#endif
