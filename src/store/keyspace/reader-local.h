/* Loads from an arena that another process may be changing; reader.c has the rules. */
#ifndef BULKHEAD_STORE_KEYSPACE_READER_LOCAL_H
#define BULKHEAD_STORE_KEYSPACE_READER_LOCAL_H

#include <string.h>

#include "bulkhead/base/short.h"
#include "bulkhead/store/reader.h"

#define LOAD(field) __atomic_load_n(&(field), __ATOMIC_RELAXED)

enum { READER_BLOCK_ALIGN = 8 };

/* May `len` bytes be loaded from the block that begins at `block`? */
static inline bool reader_may_load(const struct arena_view *view, const void *block, uint64_t len)
{
	return (uintptr_t)block % READER_BLOCK_ALIGN == 0 &&
	       arena_may_read(view->arena, view->bytes, block, len);
}

static inline uint64_t reader_word(const void *at)
{
	return __atomic_load_n((const uint64_t *)at, __ATOMIC_RELAXED);
}

/* NULL: there is none, or it may not be read. */
const struct keyspace_root *reader_root(const struct arena_view *view);

#ifdef __SANITIZE_THREAD__
void reader_copy(void *own, const void *in_arena, uint64_t len);
bool reader_equal(const uint8_t *in_arena, const uint8_t *own, uint64_t len);
#else
/* The barrier keeps the compiler from reading the arena again instead of the copy. */
static inline __attribute__((always_inline)) void reader_copy(void *own, const void *in_arena,
							      uint64_t len)
{
	if (__builtin_constant_p(len))
		memcpy(own, in_arena, len);
	else
		short_copy(own, in_arena, len);
	__asm__ volatile("" : : "r"(own) : "memory");
}

static inline bool reader_equal(const uint8_t *in_arena, const uint8_t *own, uint64_t len)
{
	return short_equal(in_arena, own, len);
}
#endif

/* Replaces a checked range of compressed bytes by their expansion, which lasts until the next call.
 * Returns false if they are torn or damaged. */
bool reader_expand(const struct arena_view *view, struct read_text *text);

/* Examines an item whose tag matches. READ_ABSENT continues the search. */
typedef enum read_result (*reader_match_fn)(const void *item, void *arg);
/* The caller has checked that `d` itself may be loaded. */
enum read_result reader_find(const struct arena_view *view, const struct dict *d, uint64_t hash,
			     reader_match_fn match, void *arg);
/* Passes every item to `match`, with the same results. A large table gives READ_ASK. */
enum read_result reader_each(const struct arena_view *view, const struct dict *d,
			     reader_match_fn match, void *arg);

/* ---- reader_collection.c; `dict` is the offset of a dict in the value's root ---- */

/* The element that is searched for in a table, and where the answer goes. */
struct reader_search {
	const struct arena_view *view;
	const uint8_t *name;
	uint32_t len;
	struct read_text *value;
	double score;
};

enum read_result reader_find_in_table(const struct read_entry *e, size_t dict,
				      reader_match_fn match, struct reader_search *s);
/* `ret_value` is NULL for a pack of single elements instead of pairs. */
enum read_result reader_find_in_pack(const struct read_collection *c, const uint8_t *name,
				     uint32_t len, const uint8_t **ret_value);
bool reader_count_table(const struct read_entry *e, size_t dict, uint64_t *ret);
/* The pack has `width` entries per element. */
bool reader_count_pack(const struct read_entry *e, unsigned width, uint64_t *ret);

/* ---- reader_pack.c ---- */

/* A position between two elements. The offsets satisfy begin <= at <= end. */
struct pack_cursor {
	const uint8_t *base;
	uint32_t begin, at, end, count;
};

bool pack_cursor_open(const struct arena_view *view, const struct pack *pk, struct pack_cursor *c);
/* Steps over the next element, and locates it unless `ret` is NULL. */
bool pack_cursor_next(struct pack_cursor *c, struct read_text *ret);
bool pack_cursor_skip(struct pack_cursor *c, uint64_t count, bool is_backward);
/* Moves before an element, from the nearer end. */
bool pack_cursor_seek(struct pack_cursor *c, uint64_t index);

#endif
