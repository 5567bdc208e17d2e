/* The records of an index, by key, id and deadline. A new key gets the lowest free id, so ids never
 * run out and the arrays that they index stay dense. A zeroed table is empty. */
#ifndef BULKHEAD_SEARCH_ENGINE_INDEX_TABLE_H
#define BULKHEAD_SEARCH_ENGINE_INDEX_TABLE_H

#include "index/record.h"
#include "index/tree.h"

struct table_row {
	struct record *record; /* NULL if the id is free */
	uint64_t key_rank;     /* orders most keys without a look at their records */
};

struct table {
	struct table_row *rows;
	uint64_t *used, *indexed; /* bitmaps */
	uint32_t last_id, capacity;
	uint32_t full_words; /* no free id lies in these first words of `used` */
	uint32_t indexed_count;
	uint32_t prefix_len; /* bytes that all keys share */
	struct tree by_hash, by_deadline;
	struct tree by_key;  /* the indexed documents, in the order of table_compare() */
	struct tree by_size; /* only large documents, the largest first */
	struct tree omitted; /* the keys without a document, by their enum search_omission */
	uint64_t record_bytes;
};

void table_clear(struct table *t);
/* Returns the key's id, or 0. */
uint32_t table_find(const struct table *t, struct arg key);
/* Returns an id for a new key. The caller sets its record next. */
uint32_t table_add(struct table *t, struct arg key);
/* These fill an empty table. In between, the caller puts records into the rows up to `last_id`.
 * It also fills by_key. */
void table_extend(struct table *t, uint32_t last_id);
void table_adopt_records(struct table *t);
/* Takes over the caller's reference. NULL frees the id. */
void table_set(struct table *t, uint32_t doc, struct record *record);
void table_set_due(struct table *t, uint32_t doc, uint64_t due_ms);
/* Returns the size of the largest document, or 0 if none is large. */
uint64_t table_largest_bytes(const struct table *t);
uint64_t table_bytes(const struct table *t);

/* Orders keys by length and then by bytes, so that doc:9 comes before doc:10. */
int table_compare(const struct table *t, uint32_t a, uint32_t b);
/* Likewise with a key that need not exist, and its table_rank(). */
int table_compare_key(const struct table *t, uint32_t doc, struct arg key, uint64_t rank);
/* Returns the number of indexed keys up to this one, which is a position in by_key. */
uint32_t table_count_until(const struct table *t, struct arg key);
uint64_t table_rank(const struct table *t, struct arg key);

#endif
