#include "text/text.h"

#include "bulkhead/base/hash.h"

enum {
	/* With unique words of four letters, collisions hide one in twenty. */
	BITS_PER_BYTE = 2,
	/* A dictionary entry, its first posting, and the working memory to write that. */
	TERM_BYTES = 152,
	SUFFIX_BYTES = 28,
};

void survey_init(struct survey *s, size_t document_bytes)
{
	*s = (struct survey){ .bit_count = document_bytes * BITS_PER_BYTE + 1 };
	s->seen = mem_calloc(s->bit_count / 8 + 1, 1);
}

void survey_fini(struct survey *s)
{
	mem_free(s->seen);
}

void survey_add_bytes(struct survey *s, uint64_t bytes)
{
	s->cost.alone_bytes += bytes;
	s->cost.added_bytes += bytes;
}

/* The hash has no seed, so that every node and process gets the same estimate. */
bool survey_add_term(struct survey *s, const struct dictionary *d, uint32_t salt, struct arg term)
{
	const uint64_t bit = (hash_xxh3(term.ptr, term.len) + salt) % s->bit_count;
	const uint8_t mask = (uint8_t)(1u << bit % 8);
	if (s->seen[bit / 8] & mask)
		return false;
	s->seen[bit / 8] |= mask;
	const uint64_t bytes =
		TERM_BYTES + (uint64_t)term.len * (dictionary_has_suffixes(d) ? SUFFIX_BYTES : 1);
	s->cost.alone_bytes += bytes;
	if (!dictionary_find(d, term))
		s->cost.added_bytes += bytes;
	return true;
}
