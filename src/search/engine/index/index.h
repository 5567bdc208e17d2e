/* The parts of an index.
 *
 * Invariant: the fields and the text index hold exactly the values of the table's indexed records.
 * So there are no tombstones, and iterators need not test whether a document still exists. */
#ifndef BULKHEAD_SEARCH_ENGINE_INDEX_INDEX_H
#define BULKHEAD_SEARCH_ENGINE_INDEX_INDEX_H

#include "index/field.h"
#include "index/table.h"

struct search_index {
	struct schema *schema;
	struct table table;
	/* The records as they were before anything of them expired, until the host puts or removes
	 * their keys. Their vectors follow the document, and due_ms is the last deadline passed. */
	struct table expired;
	struct field_index *fields;
	struct text_index *text;
	uint32_t rank_capacity; /* of each field's sort_ranks */
	uint64_t mark;
	uint64_t used_mark; /* no record has a later one */
	struct failures failures;
	struct update *update;
};

void index_clear(struct search_index *index);
/* Gives the sort ranks the capacity of the table. */
void index_resize_ranks(struct search_index *index);
/* Returns the length of what follows the document of a record in `expired`. */
size_t index_expired_vector_bytes(const struct search_index *index, const struct record *r);

/* The working memory of writes, for one schema. */
struct update *update_create(const struct schema *s);
void update_destroy(struct update *u);

#endif
