/* The index of one field. The words of TEXT fields are in the index's common text index. */
#ifndef BULKHEAD_SEARCH_ENGINE_INDEX_FIELD_H
#define BULKHEAD_SEARCH_ENGINE_INDEX_FIELD_H

#include "bulkhead/search/schema/values.h"
#include "index/tree.h"

struct survey;

/* The documents that did not fit the schema. */
struct failures {
	uint64_t count;
	struct buf last_error, last_key;
};

/* A value of a field's dictionary. Its address is its key in the field's tree. */
struct tag {
	uint32_t documents;
};

struct field_index {
	struct tree values;  /* tags, numbers or places */
	struct tree missing; /* INDEXMISSING: all keys are 0 */
	struct dictionary *tags;
	struct vector_index *vectors;
	uint64_t *sort_ranks; /* SORTABLE: by id, with the capacity of the table */
	struct failures failures;
};

/* The values of a field in one document, as schema_values_read() returns them. */
struct field_values {
	const struct arg *strings;
	const double *numbers;
	size_t string_count, number_count;
	bool is_missing;
};

void field_init(struct field_index *x, const struct schema_field *f);
void field_fini(struct field_index *x);
/* Removes the documents, whose ids are at most `last_id`. The address of the vectors stays. */
void field_clear(struct field_index *x, const struct schema_field *f, uint32_t last_id);

/* Replaces a document's values. NULL stands for a document that is not indexed. Of a VECTOR field,
 * `before` needs no values. */
void field_update(struct field_index *x, const struct schema_field *f, uint32_t doc,
		  const struct field_values *before, const struct field_values *after);

/* Counts what a value of a TAG field would take. */
void field_survey_tags(const struct field_index *x, const struct schema_field *f, struct arg text,
		       struct survey *survey);

/* Returns the key of the number or place at numbers[*at], and advances to the next. */
uint64_t field_next_key(const struct schema_field *f, const double *numbers, size_t *at);

void failures_add(struct failures *f, struct arg key, const char *error);
void failures_fini(struct failures *f);

#endif
