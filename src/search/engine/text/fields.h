/* A set of TEXT fields, by their text_number. */
#ifndef BULKHEAD_SEARCH_ENGINE_TEXT_FIELDS_H
#define BULKHEAD_SEARCH_ENGINE_TEXT_FIELDS_H

#include <stdbool.h>
#include <stdint.h>

struct text_fields {
	uint64_t bits[2];
};

#define TEXT_FIELDS_ALL ((struct text_fields){ { UINT64_MAX, UINT64_MAX } })

static inline void text_fields_add(struct text_fields *set, unsigned field)
{
	set->bits[field / 64] |= UINT64_C(1) << field % 64;
}

static inline bool text_fields_has(const struct text_fields *set, unsigned field)
{
	return set->bits[field / 64] >> field % 64 & 1;
}

static inline struct text_fields text_fields_intersect(struct text_fields a, struct text_fields b)
{
	return (struct text_fields){ { a.bits[0] & b.bits[0], a.bits[1] & b.bits[1] } };
}

static inline struct text_fields text_fields_unite(struct text_fields a, struct text_fields b)
{
	return (struct text_fields){ { a.bits[0] | b.bits[0], a.bits[1] | b.bits[1] } };
}

static inline bool text_fields_are_equal(struct text_fields a, struct text_fields b)
{
	return a.bits[0] == b.bits[0] && a.bits[1] == b.bits[1];
}

static inline bool text_fields_overlap(struct text_fields a, struct text_fields b)
{
	return ((a.bits[0] & b.bits[0]) | (a.bits[1] & b.bits[1])) != 0;
}

#endif
