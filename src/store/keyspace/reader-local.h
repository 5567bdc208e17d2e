/* Loads from an arena that another process may be changing; reader.c has the rules. */
#ifndef BULKHEAD_STORE_KEYSPACE_READER_LOCAL_H
#define BULKHEAD_STORE_KEYSPACE_READER_LOCAL_H

#include <string.h>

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
void reader_copy(void *own, const void *in_arena, uint64_t len);
bool reader_equal(const uint8_t *in_arena, const uint8_t *own, uint64_t len);

/* Examines an item whose tag matches. READ_ABSENT continues the search. */
typedef enum read_result (*reader_match_fn)(const void *item, void *arg);
/* The caller has checked that `d` itself may be loaded. */
enum read_result reader_find(const struct arena_view *view, const struct dict *d, uint64_t hash,
			     reader_match_fn match, void *arg);

#endif
