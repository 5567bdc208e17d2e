/* Blocks up to ARENA_SMALL_MAX: chunks of one size class with a bitmap. Worker only.
 *
 * Nothing is stored in a free block, so freeing changes no more than its bit, and whoever still
 * reads the block (a direct reader, a reply being written) sees what it was. Two summary words in
 * the descriptor, one bit per bitmap word, find a free block in two steps and tell full and empty
 * chunks without counting; most allocations and frees change the one bitmap word and nothing else.
 *
 * A chunk with a free block is in the list of its class. Allocation empties the list from its
 * head; a full chunk that gets a free block again goes to the tail, so that it has collected
 * some more when its turn comes. An empty chunk goes back to the runs unless it is the head,
 * which keeps a class that hovers around a chunk's boundary from taking and giving it all the
 * time. */
#include "arena/arena-local.h"
#include "tx/tx-local.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/store/compact.h"
#include "bulkhead/store/memory.h"

enum { SPARSE_SHARE = 16 }; /* a chunk is sparse if 1/n of its blocks are free */

static void list_append(struct shard *sh, unsigned class, uint32_t index)
{
	struct arena_heap *h = heap_of(sh);
	struct chunk_list *list = &h->partial[class];
	struct chunk *c = chunk_at(h, index);
	touch_links(sh, c);
	c->epoch = (uint16_t)h->hot.epoch;
	c->prev = list->tail;
	c->next = 0;
	tx_touch(sh, list, sizeof(*list));
	if (list->tail != 0) {
		touch_links(sh, chunk_at(h, list->tail));
		chunk_at(h, list->tail)->next = index;
	} else {
		list->head = index;
	}
	list->tail = index;
}

static void list_remove(struct shard *sh, unsigned class, uint32_t index)
{
	struct arena_heap *h = heap_of(sh);
	struct chunk_list *list = &h->partial[class];
	struct chunk *c = chunk_at(h, index);
	if (c->prev == 0 || c->next == 0)
		tx_touch(sh, list, sizeof(*list));
	if (c->next != 0) {
		touch_links(sh, chunk_at(h, c->next));
		chunk_at(h, c->next)->prev = c->prev;
	} else {
		list->tail = c->prev;
	}
	if (c->prev != 0) {
		touch_links(sh, chunk_at(h, c->prev));
		chunk_at(h, c->prev)->next = c->next;
	} else {
		list->head = c->next;
	}
	touch_links(sh, c);
	c->prev = c->next = 0;
}

static uint32_t take_chunk(struct shard *sh, unsigned class)
{
	struct arena_heap *h = heap_of(sh);
	memory_enforce(sh, ARENA_CHUNK_BYTES, 0);
	uint32_t index = chunks_take(sh, 1, CHUNK_SMALL);
	struct chunk *c = chunk_at(h, index);
	const uint64_t *bitmap = bitmap_of(h, index);
	for (unsigned i = 0; i < arena_class[class].words; i++)
		BH_ASSERT(bitmap[i] == 0);
	c->class = (uint8_t) class; /* touched by chunks_take() */
	tx_touch(sh, &c->full_words, 2 * sizeof(uint64_t));
	c->full_words = arena_class[class].words == 64 ? 0 : ~0ull << arena_class[class].words;
	c->used_words = 0;
	touch_hot(sh);
	h->hot.small_chunks++;
	h->hot.slack += ARENA_CHUNK_BYTES % arena_class[class].bytes;
	list_append(sh, class, index);
	chunks_use(h, index, ARENA_CHUNK_PAGES, ARENA_CHUNK_PAGES);
	ARENA_POISON(chunk_memory(h, index), ARENA_CHUNK_BYTES);
#ifdef BH_UNDO_CHECK
	if (tx_has_scope(sh)) /* a large block that was here may have had pages cleared */
		tx_fresh_add(sh, chunk_memory(h, index), ARENA_CHUNK_BYTES, false);
#endif
	return index;
}

static inline uint64_t full_word(const struct size_class *class, unsigned word)
{
	return word + 1 == class->words ? class->last_full : ~0ull;
}

void *small_alloc(struct shard *sh, unsigned class)
{
	const struct size_class *k = &arena_class[class];
	struct arena_heap *h = heap_of(sh);
	uint32_t index = h->partial[class].head;
	if (__builtin_expect(index == 0, 0))
		index = take_chunk(sh, class);
	struct chunk *c = chunk_at(h, index);
	unsigned word = (unsigned)__builtin_ctzll(~c->full_words);
	uint64_t *bits = bitmap_of(h, index) + word;
	uint64_t old = *bits;
	unsigned bit = (unsigned)__builtin_ctzll(~old);
	tx_touch(sh, bits, sizeof(*bits));
	*bits = old | 1ull << bit;
	if (old == 0) {
		tx_touch(sh, &c->used_words, sizeof(c->used_words));
		c->used_words |= 1ull << word;
	}
	if (*bits == full_word(k, word)) {
		tx_touch(sh, &c->full_words, sizeof(c->full_words));
		c->full_words |= 1ull << word;
		if (c->full_words == ~0ull)
			list_remove(sh, class, index);
	}
	touch_hot(sh);
	h->hot.used += k->bytes - ARENA_REDZONE;
	return chunk_memory(h, index) + (word * 64 + bit) * (size_t)k->bytes;
}

void small_begin_pass(struct shard *sh)
{
	touch_hot(sh);
	heap_of(sh)->hot.epoch++;
}

bool arena_should_move(const struct shard *sh, const void *block, bool is_thorough)
{
	struct arena_heap *h = heap_of(sh);
	uint32_t index = chunk_of(h, block);
	BH_ASSERT(index != UINT32_MAX);
	const struct chunk *c = chunk_at(h, index);
	if (c->kind != CHUNK_SMALL || h->partial[c->class].head == index ||
	    c->epoch == (uint16_t)h->hot.epoch)
		return false;
	const struct size_class *k = &arena_class[c->class];
	const uint64_t *bitmap = bitmap_of(h, index);
	int free_blocks = 0;
	for (uint64_t words = ~c->full_words; words != 0; words &= words - 1) {
		unsigned word = (unsigned)__builtin_ctzll(words);
		free_blocks += __builtin_popcountll(full_word(k, word) & ~bitmap[word]);
		if (is_thorough || free_blocks * SPARSE_SHARE >= k->blocks)
			return true;
	}
	return false;
}

int small_block_number(const struct size_class *class, const void *ptr)
{
	uint64_t offset = (uintptr_t)ptr & (ARENA_CHUNK_BYTES - 1);
	uint64_t number = offset * class->inverse >> 32;
	if (number >= class->blocks || number * class->bytes != offset)
		return -1;
	return (int)number;
}

static void give_chunk(struct shard *sh, uint32_t index)
{
	struct arena_heap *h = heap_of(sh);
	list_remove(sh, chunk_at(h, index)->class, index);
	touch_hot(sh);
	h->hot.small_chunks--;
	h->hot.slack -= ARENA_CHUNK_BYTES % arena_class[chunk_at(h, index)->class].bytes;
	chunks_give(sh, index);
}

void small_give_empty(struct shard *sh)
{
	struct arena_heap *h = heap_of(sh);
	for (unsigned i = 0; i < ARENA_CLASSES; i++) {
		uint32_t head = h->partial[i].head;
		if (head != 0 && chunk_at(h, head)->used_words == 0)
			give_chunk(sh, head);
	}
}

void small_release(struct shard *sh, uint32_t index, void *block)
{
	struct arena_heap *h = heap_of(sh);
	struct chunk *c = chunk_at(h, index);
	const struct size_class *k = &arena_class[c->class];
	int number = small_block_number(k, block);
	if (number < 0)
		panic("arena: free of %p, which is inside a block", block);
	unsigned word = (unsigned)number / 64;
	uint64_t mask = 1ull << (number % 64);
	uint64_t *bits = bitmap_of(h, index) + word;
	uint64_t old = *bits;
	if ((old & mask) == 0)
		panic("arena: free of %p, which is free already", block);
	tx_touch(sh, bits, sizeof(*bits));
	*bits = old & ~mask;
	touch_hot(sh);
	h->hot.used -= k->bytes - ARENA_REDZONE;
	if (old == full_word(k, word)) {
		bool was_full = c->full_words == ~0ull;
		tx_touch(sh, &c->full_words, sizeof(c->full_words));
		c->full_words &= ~(1ull << word);
		if (was_full)
			list_append(sh, c->class, index);
	}
	if (*bits == 0) {
		tx_touch(sh, &c->used_words, sizeof(c->used_words));
		c->used_words &= ~(1ull << word);
		if (c->used_words == 0 && h->partial[c->class].head != index)
			give_chunk(sh, index);
	}
}
