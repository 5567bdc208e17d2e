/* The inverted index of all TEXT fields of a schema. Several threads may search while none writes.
 * An update frees what it replaces at once, so there is no garbage collection. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_INDEX_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_INDEX_H

#include "bulkhead/search/schema/definition.h"

struct survey;
struct text_index;

enum { TEXT_SURVEY_SALTS = 2 };

struct text_value {
	struct arg text;
	uint32_t field; /* its text_number */
};

struct text_document {
	const struct text_value *values; /* by field; a JSON path can have several */
	uint32_t count;
	const char *language; /* from schema_language(); NULL: the schema's */
};

struct text_stats {
	uint64_t terms, postings, positions;
	uint64_t posting_bytes;
	uint64_t bytes; /* of the whole index */
};

/* The index keeps no pointer to the schema. */
struct text_index *text_index_create(const struct schema *schema);
void text_index_destroy(struct text_index *index);
/* Adopts the fields that FT.ALTER has added. */
void text_index_extend(struct text_index *index, const struct schema *schema);

/* Changes the text of a document. `before` must equal the `after` of the last call for this id.
 * NULL stands for no text. If the two are equal, this only compares them. */
void text_index_update(struct text_index *index, uint32_t doc, const struct text_document *before,
		       const struct text_document *after);

/* Counts what a value would take, with stems in the schema's language. It uses the salts below
 * TEXT_SURVEY_SALTS, and the writer's working memory. */
void text_index_survey(struct text_index *index, struct text_value value, struct survey *survey);

struct text_stats text_index_stats(const struct text_index *index);

#endif
