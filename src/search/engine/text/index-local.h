/* What the writer and the readers of a text index share. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_INDEX_LOCAL_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_INDEX_LOCAL_H

#include "text/text.h"
#include "text/fields.h"

/* Weights are whole thousandths, so that their sums do not depend on the order of the writes. */
#define WEIGHT_ONE 1000.0

/* A word whose stem differs from it is indexed under both. */
enum term_kind { TERM_WORD, TERM_STEM, TERM_KINDS };

struct term {
	struct postings postings;
	struct term *stem;  /* in the schema's language; itself if it has none; NULL if unknown */
	uint32_t referrers; /* words whose `stem` this is */
	uint32_t change;    /* during an update: its place in `changes`, plus 1 */
};

/* Both are weighted. */
struct text_norms {
	float length, frequency_max;
};

struct text_index {
	struct dictionary *terms[TERM_KINDS];
	uint32_t weights[TERM_KINDS][SCHEMA_TEXT_FIELDS_MAX];
	struct text_fields all_fields, stemmed_fields, empty_fields;
	uint32_t options;
	const char *language;
	struct stop_words stop_words;
	struct text_norms *norms; /* by document */
	size_t norm_count;
	uint64_t total_length, posting_count, position_count;
	size_t posting_bytes;

	/* The writer's working memory. */
	struct stemmer stemmer;
	struct buf scratch, changes, occurrences;
};

/*
 * A posting's payload has a varint for each occurrence: twice the distance from the previous
 * position, plus 1 if a byte with a new field number follows. Both start at 0.
 */
struct occurrence {
	uint32_t position, field;
};

static inline void occurrence_read(const uint8_t **at, struct occurrence *o)
{
	uint64_t code = postings_read_varint(at);
	o->position += (uint32_t)(code >> 1);
	if (code & 1)
		o->field = *(*at)++;
}

#endif
