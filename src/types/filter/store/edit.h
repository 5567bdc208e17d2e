/* Edits: the only changes that a filter knows. The WAL, checkpoints, deltas and states all carry
 * them, so none of those depends on a hash function or on random numbers.
 *
 *   edit:  kind u8 | table varint | offset varint | length varint | bytes
 */
#ifndef BULKHEAD_TYPES_FILTER_STORE_EDIT_H
#define BULKHEAD_TYPES_FILTER_STORE_EDIT_H

#include "bulkhead/base/bytes.h"
#include "types/filter/store/filter.h"

/* Part of files and of the peer protocol. */
enum filter_edit_kind {
	FILTER_GROW,    /* extends the table with zeros to `offset` bytes, if it has fewer */
	FILTER_DROP,    /* leaves it without bytes */
	FILTER_PUT,     /* overwrites bytes */
	FILTER_COMBINE, /* combines them with the table's, by its rule */
};

struct filter_edit {
	enum filter_edit_kind kind;
	uint64_t table, offset;
	const uint8_t *bytes;
	uint64_t len; /* at most FILTER_PAGE_BYTES */
};

enum { FILTER_EDIT_HEAD_MAX = 1 + 3 * VARINT_BYTES_MAX };

/* A bit each. A type without FILTER_OVERWRITE only grows and combines, so its edits commute. */
enum filter_rule {
	FILTER_OVERWRITE = 1,
	FILTER_OR = 2,
	FILTER_SUM_32 = 4, /* stops at the largest value */
	FILTER_SUM_64 = 8, /* wraps around */
	FILTER_SUMS = FILTER_SUM_32 | FILTER_SUM_64,
	FILTER_ANY_RULE = FILTER_OVERWRITE | FILTER_OR | FILTER_SUMS,
};

enum filter_rule filter_rule(enum value_type type, uint64_t table);

/* Writes at most FILTER_EDIT_HEAD_MAX + edit->len bytes, and returns how many. */
static inline size_t filter_edit_encode(const struct filter_edit *edit, uint8_t *out)
{
	size_t n = 0;
	out[n++] = (uint8_t)edit->kind;
	n += varint_encode(out + n, edit->table);
	n += varint_encode(out + n, edit->offset);
	n += varint_encode(out + n, edit->len);
	if (edit->len > 0)
		memcpy(out + n, edit->bytes, edit->len);
	return n + edit->len;
}

/* An iterator over encoded edits, or over those that build a value. All zeros: none. */
struct filter_edits {
	const uint8_t *at;
	uint64_t left;
	const struct filter *value; /* may be another one at each step */
	uint64_t table, step;
};

static inline struct filter_edits filter_edits_in(const uint8_t *bytes, uint64_t len)
{
	return (struct filter_edits){ .at = bytes, .left = len };
}

static inline struct filter_edits filter_edits_of(const struct filter *value)
{
	return (struct filter_edits){ .value = value };
}

/* Returns false at the end, or at a malformed edit. */
bool filter_edits_next(struct filter_edits *it, struct filter_edit *ret);
bool filter_edits_are_valid(struct filter_edits it);

/* As many encoded edits as one effect carries. */
struct filter_batch {
	size_t len;
	uint8_t bytes[4 * FILTER_PAGE_BYTES];
};

static inline bool filter_batch_is_full(const struct filter_batch *b)
{
	return b->len + FILTER_EDIT_HEAD_MAX + FILTER_PAGE_BYTES > sizeof(b->bytes);
}

/* Replaces the batch with the next edits, in which `kind` stands for FILTER_COMBINE. Returns false
 * if no more can follow. */
bool filter_batch_fill(struct filter_batch *b, struct filter_edits *it, enum filter_edit_kind kind);

/* Returns the length without trailing zeros. */
uint64_t filter_trim(const uint8_t *bytes, uint64_t len);

#endif
