/* The interface of src/search/engine/index, with a section for each file. */
#ifndef BULKHEAD_SEARCH_ENGINE_INDEX_INDEX_H
#define BULKHEAD_SEARCH_ENGINE_INDEX_INDEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "bulkhead/base/arg.h"
#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/search/engine/engine.h"
#include "bulkhead/search/schema/values.h"

struct survey;

/* ---- tree.c ---- */

/* An ordered set of (key, document) pairs: a B+ tree that counts the pairs below each branch. All
 * operations take logarithmic time, and a removal frees memory at once. A zeroed tree is empty. */

enum { TREE_SLOTS = 64 };

struct tree_node {
	uint32_t count;
	bool is_branch;
	struct tree_node *next;    /* on the same level */
	uint64_t keys[TREE_SLOTS]; /* in a branch, the pairs are the first of each child */
	uint32_t docs[TREE_SLOTS];
	struct tree_child {
		struct tree_node *node;
		uint64_t size;
	} children[];
};

struct tree {
	struct tree_node *root;
	uint64_t size, bytes;
};

/* Valid until the tree changes. */
struct tree_cursor {
	const struct tree_node *leaf; /* NULL after the last pair */
	uint32_t slot;
};

/* Orders the documents under one key, in place of their ids. All changes of a tree must use the
 * same order, and only tree_at() finds a document in it. */
struct tree_ties {
	bool (*precedes)(const void *arg, uint32_t doc, uint32_t other);
	const void *arg;
};

/* Frees all pairs, and leaves the tree empty. */
void tree_clear(struct tree *t);
/* Each returns false if it had nothing to change. */
bool tree_insert(struct tree *t, uint64_t key, uint32_t doc);
bool tree_remove(struct tree *t, uint64_t key, uint32_t doc);
bool tree_insert_by(struct tree *t, uint64_t key, uint32_t doc, const struct tree_ties *ties);
bool tree_remove_by(struct tree *t, uint64_t key, uint32_t doc, const struct tree_ties *ties);
/* Inserts a pair that follows all others in the tree's order. */
void tree_append(struct tree *t, uint64_t key, uint32_t doc);

/* Returns the number of pairs with keys from `min` to `max`. No document may be UINT32_MAX. */
uint64_t tree_count(const struct tree *t, uint64_t min, uint64_t max);
/* Returns the first pair that is not below the given one. */
struct tree_cursor tree_seek(const struct tree *t, uint64_t key, uint32_t doc);
/* Returns the pair that has so many others before it. It must exist. */
struct tree_cursor tree_at(const struct tree *t, uint64_t position);
/* Moves a cursor forward to that pair, which is faster if it is near. */
void tree_advance(const struct tree *t, struct tree_cursor *c, uint64_t key, uint32_t doc);

static inline uint64_t tree_key(struct tree_cursor c)
{
	return c.leaf->keys[c.slot];
}

static inline uint32_t tree_doc(struct tree_cursor c)
{
	return c.leaf->docs[c.slot];
}

static inline void tree_next(struct tree_cursor *c)
{
	if (++c->slot == c->leaf->count)
		*c = (struct tree_cursor){ c->leaf->next, 0 };
}

/* ---- field.c ---- */

/* The index of one field. The words of TEXT fields are in the index's common text index. */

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

/* ---- record ---- */

/* What an index keeps of one key. A write replaces the record, and a hit holds a reference to it,
 * so a request sees the values that it matched without a lock. */

enum record_state {
	RECORD_INDEXED,
	RECORD_UNFIT,    /* kept so that a rescan does not count the failure again */
	RECORD_FILTERED, /* kept only while the expiry of a field could make it pass FILTER */
	RECORD_OMITTED,  /* without a document; the state is this plus an enum search_omission */
};

struct record {
	_Atomic uint32_t references;
	uint16_t field_count; /* of the schema at that time */
	uint8_t state;
	struct search_key key;
	/* A digest stands for each vector, unless a field has a deadline. */
	struct arg document;
	const char *language; /* NULL: the schema's */
	double score;
	uint64_t due_ms; /* the first deadline of the key or a field, or 0 */
	uint64_t mark;   /* the index's, at the last put */
	uint8_t bytes[];
};

static inline size_t record_bytes(const struct record *r)
{
	return sizeof(*r) + r->key.name.len + r->document.len;
}

/* Drops a reference; NULL is allowed. */
static inline void record_release(struct record *r)
{
	if (r && --r->references == 0)
		mem_free(r);
}

/* ---- table.c ---- */

/* The records of an index, by key, id and deadline. A new key gets the lowest free id, so ids never
 * run out and the arrays that they index stay dense. A zeroed table is empty. */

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

/* ---- index.c ---- */

/* The parts of an index.
 *
 * Invariant: the fields and the text index hold exactly the values of the table's indexed records.
 * So there are no tombstones, and iterators need not test whether a document still exists. */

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

/* ---- bitmap ---- */

/* Sets of document ids with one bit each. */

static inline bool bitmap_has(const uint64_t *bits, uint32_t doc)
{
	return bits[doc / 64] >> doc % 64 & 1;
}

static inline void bitmap_set(uint64_t *bits, uint32_t doc, bool is_set)
{
	bits[doc / 64] = (bits[doc / 64] & ~(UINT64_C(1) << doc % 64)) | (uint64_t)is_set
										 << doc % 64;
}

/* Returns the first id from `doc` on, or UINT32_MAX. All ids are below `end`. */
static inline uint32_t bitmap_next(const uint64_t *bits, uint32_t doc, uint32_t end)
{
	for (; doc < end; doc = (doc | 63) + 1) {
		uint64_t rest = bits[doc / 64] >> doc % 64;
		if (rest)
			return doc + (uint32_t)__builtin_ctzll(rest);
	}
	return UINT32_MAX;
}

/* ---- keys ---- */

/* Maps values to integers in the same order, for trees and for sorting. */

/* Neighbouring doubles get consecutive keys, except around zero. Only NaN can get 0 or
 * UINT64_MAX. */
static inline uint64_t key_of_number(double number)
{
	uint64_t bits;
	number += 0.0; /* turns -0 into 0 */
	memcpy(&bits, &number, sizeof(bits));
	return bits >> 63 ? ~bits : bits | UINT64_C(1) << 63;
}

static inline double number_of_key(uint64_t key)
{
	const uint64_t bits = key >> 63 ? key & ~(UINT64_C(1) << 63) : ~key;
	double number;
	memcpy(&number, &bits, sizeof(number));
	return number;
}

/* Uses the first eight bytes. */
static inline uint64_t key_of_string(struct arg string)
{
	uint64_t key = 0;
	for (uint32_t i = 0; i < 8; i++)
		key = key << 8 | (i < string.len ? string.ptr[i] : 0);
	return key;
}

/* The keys from `min` to `max`. */
struct key_range {
	uint64_t min, max;
};

/* ---- geo.c ---- */

/* Places as keys of a tree. Each coordinate has 32 bits, which resolves a centimetre. Keys are
 * ordered by bands of latitude, 5 km high, and then by longitude. So a circle lies within one range
 * of keys per band, or two where it crosses the 180th meridian. */

struct geo_circle {
	double longitude, latitude, radius; /* in radians */
	double cos_latitude, haversine_max;
};

/* The coordinates are valid, and in degrees. */
uint64_t geo_key(double longitude, double latitude);
struct geo_circle geo_circle_of(double longitude, double latitude, double radius_m);

bool geo_circle_contains(const struct geo_circle *c, uint64_t key);
/* Appends the struct key_range that cover the circle. */
void geo_circle_cover(const struct geo_circle *c, struct buf *ranges);

/* ---- sort_value.c ---- */

/* The value by which SORTBY orders a document: the field's first. */

#define SORT_RANK_MISSING UINT64_MAX

/* Starts zeroed, and can be reused. */
struct sort_value {
	uint64_t rank; /* orders numbers, and strings by their first bytes; never 0 */
	double number;
	struct arg string; /* ptr is NULL for a number or a missing value */
	struct schema_values decoded;
	struct buf folded;
};

void sort_value_read(struct sort_value *v, const struct schema *s, const struct schema_field *f,
		     const struct record *record);
void sort_value_fini(struct sort_value *v);

#endif
