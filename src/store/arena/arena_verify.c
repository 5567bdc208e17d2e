/* Validation of the allocator's tables: after a crash by policy, and after every step of the model
 * tests.
 *
 * One walk over the runs from chunk 0 to `end` recomputes whatever is stored twice. The lists
 * are then walked only for their own sanity: every element is of the right kind, is linked back,
 * and there are as many as the walk counted. Links that agree in both directions visit nothing
 * twice, so equal counts mean equal sets. */
#include "arena/arena-local.h"

#include "bulkhead/base/panic.h"

struct verification {
	const struct shard *sh;
	struct arena_heap *h;
	const char *why;
	uint64_t blocks, bytes, large_pages, slack;
	uint64_t small_chunks, warm_chunks, warm_runs, cold_runs;
	uint64_t partial[ARENA_CLASSES];
};

static bool fail(struct verification *v, const char *why)
{
	v->why = why;
	return false;
}

static bool check_small(struct verification *v, uint32_t index)
{
	const struct chunk *c = chunk_at(v->h, index);
	if (c->run != 1 || c->class >= ARENA_CLASSES)
		return fail(v, "chunk of small blocks with a wrong class");
	const struct size_class *k = &arena_class[c->class];
	const uint64_t *bitmap = bitmap_of(v->h, index);
	uint64_t full = 0, used = 0, live = 0;
	for (unsigned i = 0; i < ARENA_BITMAP_WORDS; i++) {
		uint64_t valid = i + 1 < k->words ? ~0ull : i < k->words ? k->last_full : 0;
		if (bitmap[i] & ~valid)
			return fail(v, "bit set for a block that does not exist");
		full |= (uint64_t)(bitmap[i] == valid) << i;
		used |= (uint64_t)(bitmap[i] != 0) << i;
		live += (unsigned)__builtin_popcountll(bitmap[i]);
	}
	if (c->full_words != full || c->used_words != used)
		return fail(v, "summary of a chunk's bitmap is wrong");
	if (*resident_of(v->h, index) != ARENA_CHUNK_PAGES)
		return fail(v, "chunk of small blocks not counted as resident");
	if (live == 0 && v->h->partial[c->class].head != index)
		return fail(v, "empty chunk of small blocks kept");
	v->small_chunks++;
	v->slack += ARENA_CHUNK_BYTES % k->bytes;
	v->partial[c->class] += live < k->blocks;
	v->blocks += live;
	v->bytes += live * (k->bytes - ARENA_REDZONE);
	return true;
}

static bool check_large(struct verification *v, uint32_t index)
{
	const struct chunk *c = chunk_at(v->h, index);
	uint64_t chunks = (c->pages + ARENA_CHUNK_PAGES - 1) / ARENA_CHUNK_PAGES;
	if (c->pages == 0 || chunks != c->run)
		return fail(v, "large block's pages do not fit its run");
	uint64_t left = c->pages;
	for (uint32_t i = 0; i < c->run; i++, left -= ARENA_CHUNK_PAGES) {
		if (*resident_of(v->h, index + i) <
		    (left < ARENA_CHUNK_PAGES ? left : ARENA_CHUNK_PAGES))
			return fail(v, "large block's pages not counted as resident");
	}
	v->large_pages += c->pages;
	v->blocks++;
	v->bytes += c->pages * ARENA_PAGE_BYTES - ARENA_REDZONE;
	return true;
}

static bool check_free(struct verification *v, uint32_t index)
{
	const struct chunk *c = chunk_at(v->h, index);
	const struct chunk *next = chunk_at(v->h, index + c->run);
	if (index + c->run < v->h->hot.end && next->kind == c->kind)
		return fail(v, "free neighbours not merged");
	if (c->kind == CHUNK_WARM) {
		v->warm_runs++;
		v->warm_chunks += c->run;
		return true;
	}
	v->cold_runs++;
	for (uint32_t i = 0; i < c->run; i++) {
		if (*resident_of(v->h, index + i) != 0)
			return fail(v, "cold chunk with resident pages");
	}
	return true;
}

/* The descriptors of a run behind its head. */
static bool check_run_marks(struct verification *v, uint32_t index)
{
	uint32_t run = chunk_at(v->h, index)->run;
	if (run == 0 || run > v->h->hot.end - index)
		return fail(v, "run of impossible length");
	for (uint32_t i = 1; i < run; i++) {
		const struct chunk *c = chunk_at(v->h, index + i);
		bool is_tail = i == run - 1;
		if (c->kind != (is_tail ? CHUNK_TAIL : CHUNK_INNER) || (is_tail && c->run != index))
			return fail(v, "run with wrong marks");
	}
	return true;
}

static bool check_runs(struct verification *v)
{
	struct arena_heap *h = v->h;
	for (uint32_t index = 0; index < h->hot.end; index += chunk_at(h, index)->run) {
		enum chunk_kind kind = chunk_at(h, index)->kind;
		if ((kind == CHUNK_TABLES) != (index == 0))
			return fail(v, "tables are not the first run");
		if (!check_run_marks(v, index))
			return false;
		switch (kind) {
		case CHUNK_TABLES:
			if (chunk_at(h, 0)->run != h->table_chunks)
				return fail(v, "run of tables has a wrong length");
			break;
		case CHUNK_SMALL:
			if (!check_small(v, index))
				return false;
			break;
		case CHUNK_LARGE:
			if (!check_large(v, index))
				return false;
			break;
		case CHUNK_WARM:
		case CHUNK_COLD:
			if (!check_free(v, index))
				return false;
			break;
		default:
			return fail(v, "no run begins where the last one ended");
		}
	}
	return true;
}

static bool check_new_memory(struct verification *v)
{
	uint64_t brk = atomic_load_explicit(&v->h->pub.brk, memory_order_relaxed);
	if (brk % ARENA_CHUNK_BYTES != 0 || brk > v->h->pub.bytes ||
	    brk >> ARENA_CHUNK_SHIFT < v->h->hot.end)
		return fail(v, "brk below memory in use");
	for (uint32_t i = v->h->hot.end; i < brk >> ARENA_CHUNK_SHIFT; i++) {
		if (chunk_at(v->h, i)->kind != CHUNK_INNER)
			return fail(v, "mark on a chunk behind the end");
		if (*resident_of(v->h, i) != 0)
			return fail(v, "resident pages behind the end");
	}
	return true;
}

static bool check_partial(struct verification *v)
{
	for (unsigned class = 0; class < ARENA_CLASSES; class ++) {
		uint64_t count = 0;
		uint32_t prev = 0;
		for (uint32_t i = v->h->partial[class].head; i != 0; i = chunk_at(v->h, i)->next) {
			const struct chunk *c = chunk_at(v->h, i < v->h->hot.end ? i : 0);
			if (c->kind != CHUNK_SMALL || c->class != class || c->prev != prev ||
			    c->full_words == ~0ull || ++count > v->partial[class])
				return fail(v, "list of a size class is broken");
			prev = i;
		}
		if (count != v->partial[class] || v->h->partial[class].tail != prev)
			return fail(v, "list of a size class is incomplete");
	}
	return true;
}

static bool check_bins(struct verification *v, const struct chunk_bins *bins, enum chunk_kind kind,
		       uint64_t runs)
{
	uint64_t count = 0;
	for (unsigned b = 0; b < ARENA_BINS; b++) {
		uint32_t prev = 0;
		if ((bins->occupied[b / 64] >> (b % 64) & 1) != (bins->head[b] != 0))
			return fail(v, "bin's bit is wrong");
		for (uint32_t i = bins->head[b]; i != 0; i = chunk_at(v->h, i)->next) {
			const struct chunk *c = chunk_at(v->h, i < v->h->hot.end ? i : 0);
			if (c->kind != kind || chunks_bin(c->run) != b || c->prev != prev ||
			    ++count > runs)
				return fail(v, "bin of free runs is broken");
			prev = i;
		}
	}
	return count == runs || fail(v, "bin of free runs is incomplete");
}

static bool check_sums(struct verification *v)
{
	const struct arena_hot *hot = &v->h->hot;
	if (hot->used != v->bytes || hot->large_pages != v->large_pages || hot->slack != v->slack ||
	    hot->small_chunks != v->small_chunks || hot->warm_chunks != v->warm_chunks)
		return fail(v, "sums in the header are wrong");
	return true;
}

bool arena_verify(const struct shard *sh, uint64_t *ret_blocks, uint64_t *ret_bytes,
		  const char **ret_why)
{
	struct verification v = { .sh = sh, .h = heap_of(sh) };
	if (v.h->hot.end < v.h->table_chunks || v.h->hot.end > v.h->chunk_count)
		fail(&v, "end is outside the segment");
	else if (check_runs(&v) && check_new_memory(&v) && check_partial(&v) &&
		 check_bins(&v, &v.h->warm, CHUNK_WARM, v.warm_runs) &&
		 check_bins(&v, &v.h->cold, CHUNK_COLD, v.cold_runs))
		check_sums(&v);
	if (v.why != NULL) {
		*ret_why = v.why;
		return false;
	}
	*ret_blocks = v.blocks;
	*ret_bytes = v.bytes;
	return true;
}

uint64_t arena_block_bytes(const struct shard *sh, const void *ptr)
{
	struct arena_heap *h = heap_of(sh);
	uint32_t index = chunk_of(h, ptr);
	if (index == UINT32_MAX)
		return 0;
	const struct chunk *c = chunk_at(h, index);
	if (c->kind == CHUNK_LARGE && ptr == chunk_memory(h, index))
		return c->pages * ARENA_PAGE_BYTES - ARENA_REDZONE;
	if (c->kind != CHUNK_SMALL || c->class >= ARENA_CLASSES)
		return 0;
	int number = small_block_number(&arena_class[c->class], ptr);
	if (number < 0 || !(bitmap_of(h, index)[number / 64] >> (number % 64) & 1))
		return 0;
	return arena_class[c->class].bytes - ARENA_REDZONE;
}

bool arena_is_block(const struct shard *sh, const void *ptr)
{
	return arena_block_bytes(sh, ptr) != 0;
}

#ifdef ARENA_ASAN
static void poison_small(struct arena_heap *h, uint32_t index)
{
	const struct size_class *k = &arena_class[chunk_at(h, index)->class];
	uint8_t *memory = chunk_memory(h, index);
	ARENA_POISON(memory, ARENA_CHUNK_BYTES);
	for (unsigned i = 0; i < k->blocks; i++) {
		if (bitmap_of(h, index)[i / 64] >> (i % 64) & 1)
			ARENA_UNPOISON(memory + (size_t)i * k->bytes, k->bytes - ARENA_REDZONE);
	}
}
#endif

void arena_poison_free(struct shard *sh)
{
#ifdef ARENA_ASAN
	struct arena_heap *h = heap_of(sh);
	for (uint32_t i = h->table_chunks; i < h->hot.end; i += chunk_at(h, i)->run) {
		const struct chunk *c = chunk_at(h, i);
		BH_ASSERT(c->run != 0);
		if (c->kind == CHUNK_SMALL) {
			poison_small(h, i);
			continue;
		}
		ARENA_POISON(chunk_memory(h, i), (uint64_t)c->run << ARENA_CHUNK_SHIFT);
		if (c->kind == CHUNK_LARGE)
			ARENA_UNPOISON(chunk_memory(h, i),
				       c->pages * ARENA_PAGE_BYTES - ARENA_REDZONE);
	}
#else
	(void)sh;
#endif
}
