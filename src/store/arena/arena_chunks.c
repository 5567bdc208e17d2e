/* Runs of chunks: the lower half of the allocator. Worker only.
 *
 * From chunk 0 to `end` the segment is tiled by runs. Every run has a head (kind, length) and, if
 * longer than one chunk, a tail that names the head; all other descriptors are CHUNK_INNER. So the
 * neighbours of a run are found from its two ends, and free neighbours of one temperature are
 * always merged:
 *
 *   TABLES TAIL | SMALL | LARGE INNER INNER TAIL | WARM TAIL | COLD INNER TAIL | SMALL | end …
 *
 * Warm and cold runs are not merged with each other, since a warm run is worth more: its pages
 * need no fault. A cold run has residency 0 throughout; so has everything from `end` to brk. A
 * free run is found by length: bins of one length up to 15 chunks, then four bins per doubling. */
#include "arena/arena-local.h"
#include "tx/tx-local.h"

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"

/* Runs looked at in the bin whose runs may be too short; all in the bins above are long enough. */
enum { BIN_LOOK_MAX = 8 };
/* Warm runs looked at for one with few pages. */
enum { FITTING_LOOK_MAX = 8 };

unsigned chunks_bin(uint32_t n)
{
	enum { EXACT = 15 };
	if (n <= EXACT)
		return n - 1;
	unsigned log2 = 31u - (unsigned)__builtin_clz(n);
	return EXACT + (log2 - 4) * 4 + ((n >> (log2 - 2)) & 3);
}

static struct chunk_bins *bins_of(struct arena_heap *h, enum chunk_kind kind)
{
	BH_ASSERT(kind == CHUNK_WARM || kind == CHUNK_COLD);
	return kind == CHUNK_WARM ? &h->warm : &h->cold;
}

static void bin_insert(struct shard *sh, uint32_t first)
{
	struct arena_heap *h = heap_of(sh);
	struct chunk *c = chunk_at(h, first);
	struct chunk_bins *bins = bins_of(h, c->kind);
	unsigned b = chunks_bin(c->run);
	uint32_t next = bins->head[b];
	if (next != 0) {
		touch_links(sh, chunk_at(h, next));
		chunk_at(h, next)->prev = first;
	} else {
		tx_touch(sh, &bins->occupied[b / 64], sizeof(uint64_t));
		bins->occupied[b / 64] |= 1ull << (b % 64);
	}
	touch_links(sh, c);
	c->prev = 0;
	c->next = next;
	tx_touch(sh, &bins->head[b], sizeof(uint32_t));
	bins->head[b] = first;
}

static void bin_remove(struct shard *sh, uint32_t first)
{
	struct arena_heap *h = heap_of(sh);
	struct chunk *c = chunk_at(h, first);
	struct chunk_bins *bins = bins_of(h, c->kind);
	unsigned b = chunks_bin(c->run);
	if (c->next != 0) {
		touch_links(sh, chunk_at(h, c->next));
		chunk_at(h, c->next)->prev = c->prev;
	}
	if (c->prev != 0) {
		touch_links(sh, chunk_at(h, c->prev));
		chunk_at(h, c->prev)->next = c->next;
		return;
	}
	BH_ASSERT(bins->head[b] == first);
	tx_touch(sh, &bins->head[b], sizeof(uint32_t));
	bins->head[b] = c->next;
	if (c->next == 0) {
		tx_touch(sh, &bins->occupied[b / 64], sizeof(uint64_t));
		bins->occupied[b / 64] &= ~(1ull << (b % 64));
	}
}

/* Lowest occupied bin from `b` on, or ARENA_BINS. */
static unsigned bin_from(const struct chunk_bins *bins, unsigned b)
{
	for (; b < ARENA_BINS; b = (b / 64 + 1) * 64) {
		uint64_t word = bins->occupied[b / 64] >> (b % 64);
		if (word != 0)
			return b + (unsigned)__builtin_ctzll(word);
	}
	return ARENA_BINS;
}

static uint32_t bin_find(struct arena_heap *h, enum chunk_kind kind, uint32_t n)
{
	const struct chunk_bins *bins = bins_of(h, kind);
	unsigned b = chunks_bin(n);
	uint32_t first = bins->head[b];
	for (int look = 0; first != 0 && look < BIN_LOOK_MAX; look++) {
		if (chunk_at(h, first)->run >= n)
			return first;
		first = chunk_at(h, first)->next;
	}
	b = bin_from(bins, b + 1);
	return b < ARENA_BINS ? bins->head[b] : 0;
}

static void mark_run(struct shard *sh, uint32_t first, uint32_t n, enum chunk_kind kind)
{
	struct chunk *head = chunk_at(heap_of(sh), first);
	touch_links(sh, head);
	head->kind = (uint8_t)kind;
	head->class = 0;
	head->run = n;
	head->prev = head->next = 0;
	if (n == 1)
		return;
	struct chunk *tail = chunk_at(heap_of(sh), first + n - 1);
	if (tail->kind == CHUNK_TAIL && tail->run == first)
		return;
	touch_links(sh, tail);
	tail->kind = CHUNK_TAIL;
	tail->run = first;
}

/* Before a run becomes part of another: its two ends say nothing any more. */
static void unmark_run(struct shard *sh, uint32_t first)
{
	struct chunk *head = chunk_at(heap_of(sh), first);
	uint32_t n = head->run;
	touch_links(sh, head);
	head->kind = CHUNK_INNER;
	head->run = 0;
	if (n > 1) {
		struct chunk *tail = chunk_at(heap_of(sh), first + n - 1);
		touch_links(sh, tail);
		tail->kind = CHUNK_INNER;
		tail->run = 0;
	}
}

static void insert_run(struct shard *sh, uint32_t first, uint32_t n, enum chunk_kind kind)
{
	mark_run(sh, first, n, kind);
	bin_insert(sh, first);
}

/* Head of the run that ends right before `first`. */
static uint32_t run_before(struct arena_heap *h, uint32_t first)
{
	const struct chunk *c = chunk_at(h, first - 1);
	return c->kind == CHUNK_TAIL ? c->run : first - 1;
}

static void take_from_warm(struct shard *sh, uint32_t n)
{
	touch_hot(sh);
	heap_of(sh)->hot.warm_chunks -= n;
}

/* The free run `first` loses its first n chunks, which belong to nothing then. */
static void cut_front(struct shard *sh, uint32_t first, uint32_t n)
{
	struct chunk *c = chunk_at(heap_of(sh), first);
	uint32_t run = c->run;
	enum chunk_kind kind = c->kind;
	BH_ASSERT(run >= n);
	bin_remove(sh, first);
	unmark_run(sh, first);
	if (run > n)
		insert_run(sh, first + n, run - n, kind);
	if (kind == CHUNK_WARM)
		take_from_warm(sh, n);
}

/* Takes the last chunk of a warm run that has several, and returns it. */
static uint32_t cut_last(struct shard *sh, uint32_t first)
{
	const uint32_t keep = chunk_at(heap_of(sh), first)->run - 1;
	bin_remove(sh, first);
	unmark_run(sh, first);
	insert_run(sh, first, keep, CHUNK_WARM);
	take_from_warm(sh, 1);
	return first + keep;
}

static void move_end(struct shard *sh, uint32_t end)
{
	struct arena_heap *h = heap_of(sh);
	touch_hot(sh);
	h->hot.end = end;
	uint64_t brk = (uint64_t)end << ARENA_CHUNK_SHIFT;
	if (atomic_load_explicit(&h->pub.brk, memory_order_relaxed) < brk)
		atomic_store_explicit(&h->pub.brk, brk, memory_order_release);
}

/* n chunks that were never part of a run; 0 if there are not so many. */
static uint32_t grow(struct shard *sh, uint32_t n)
{
	struct arena_heap *h = heap_of(sh);
	uint32_t end = h->hot.end;
	if (n > h->chunk_count - end)
		return 0;
	move_end(sh, end + n);
	return end;
}

/* The same, beginning with the free run that may lie at the end. */
static uint32_t grow_last_run(struct shard *sh, uint32_t n)
{
	struct arena_heap *h = heap_of(sh);
	uint32_t last = run_before(h, h->hot.end);
	const struct chunk *c = chunk_at(h, last);
	if (c->kind != CHUNK_WARM && c->kind != CHUNK_COLD)
		return grow(sh, n);
	uint32_t have = c->run < n ? c->run : n;
	if (n - have > h->chunk_count - h->hot.end)
		return 0;
	cut_front(sh, last, have);
	if (n > have)
		(void)grow(sh, n - have);
	return last;
}

uint32_t chunks_take_cold(struct shard *sh, uint32_t n, enum chunk_kind kind)
{
	uint32_t first = bin_find(heap_of(sh), CHUNK_COLD, n);
	if (first != 0)
		cut_front(sh, first, n);
	else
		first = grow(sh, n);
	if (first != 0)
		mark_run(sh, first, n, kind);
	return first;
}

static bool fits(struct arena_heap *h, uint32_t index, unsigned pages)
{
	return *resident_of(h, index) <= pages;
}

/* Returns a warm run whose first or last chunk fits. A freed block often lies at the end, because
 * it has merged with the reserve before it. */
static uint32_t find_fitting(struct arena_heap *h, unsigned pages)
{
	int look = 0;
	for (unsigned b = bin_from(&h->warm, 0); b < ARENA_BINS; b = bin_from(&h->warm, b + 1)) {
		for (uint32_t i = h->warm.head[b]; i != 0; i = chunk_at(h, i)->next) {
			if (fits(h, i, pages) || fits(h, i + chunk_at(h, i)->run - 1, pages))
				return i;
			if (++look == FITTING_LOOK_MAX)
				return 0;
		}
	}
	return 0;
}

uint32_t chunks_take_fitting(struct shard *sh, unsigned pages, enum chunk_kind kind)
{
	uint32_t first = find_fitting(heap_of(sh), pages);
	if (first == 0)
		return chunks_take_cold(sh, 1, kind);
	if (fits(heap_of(sh), first, pages))
		cut_front(sh, first, 1);
	else
		first = cut_last(sh, first);
	mark_run(sh, first, 1, kind);
	return first;
}

uint32_t chunks_take(struct shard *sh, uint32_t n, enum chunk_kind kind)
{
	uint32_t first = bin_find(heap_of(sh), CHUNK_WARM, n);
	if (first == 0)
		first = bin_find(heap_of(sh), CHUNK_COLD, n);
	if (first != 0)
		cut_front(sh, first, n);
	else
		first = grow_last_run(sh, n);
	if (first == 0)
		tx_out_of_room(sh, TX_SHORT_OF_ARENA, "arena: address space exhausted");
	sh->rest.ms = 0;
	mark_run(sh, first, n, kind);
	return first;
}

/* Inserts the run [first, first+n), which belongs to nothing, merged with free neighbours of its
 * kind. */
static void merge_and_insert(struct shard *sh, uint32_t first, uint32_t n, enum chunk_kind kind)
{
	struct arena_heap *h = heap_of(sh);
	uint32_t before = run_before(h, first);
	uint32_t after = first + n;
	if (after < h->hot.end && chunk_at(h, after)->kind == kind) {
		n += chunk_at(h, after)->run;
		bin_remove(sh, after);
		unmark_run(sh, after);
	}
	if (chunk_at(h, before)->kind == kind) {
		n += chunk_at(h, before)->run;
		first = before;
		bin_remove(sh, before);
		unmark_run(sh, before);
	}
	insert_run(sh, first, n, kind);
}

void chunks_give(struct shard *sh, uint32_t first)
{
	struct arena_heap *h = heap_of(sh);
	uint32_t n = chunk_at(h, first)->run;
	unmark_run(sh, first);
	merge_and_insert(sh, first, n, CHUNK_WARM);
	touch_hot(sh);
	h->hot.warm_chunks += n;
}

bool chunks_extend(struct shard *sh, uint32_t first, uint32_t n)
{
	struct arena_heap *h = heap_of(sh);
	struct chunk *c = chunk_at(h, first);
	uint32_t run = c->run;
	uint32_t behind = first + run;
	enum chunk_kind kind = c->kind;
	if (behind == h->hot.end) {
		if (n > h->chunk_count - behind)
			return false;
		move_end(sh, behind + n);
	} else {
		const struct chunk *next = chunk_at(h, behind);
		if ((next->kind != CHUNK_WARM && next->kind != CHUNK_COLD) || next->run < n)
			return false;
		cut_front(sh, behind, n);
	}
	unmark_run(sh, first);
	mark_run(sh, first, run + n, kind);
	return true;
}

void chunks_cool(struct shard *sh, uint32_t first, uint32_t n)
{
	struct arena_heap *h = heap_of(sh);
	struct chunk *c = chunk_at(h, first);
	uint32_t keep = c->run - n;
	BH_ASSERT(c->kind == CHUNK_WARM && c->run >= n);
	bin_remove(sh, first);
	unmark_run(sh, first);
	take_from_warm(sh, n);
	if (keep > 0)
		insert_run(sh, first, keep, CHUNK_WARM);
	first += keep;
	if (first + n < h->hot.end) {
		merge_and_insert(sh, first, n, CHUNK_COLD);
		return;
	}
	/* Cold chunks at the very end are as good as new ones. */
	uint32_t before = run_before(h, first);
	if (chunk_at(h, before)->kind == CHUNK_COLD) {
		bin_remove(sh, before);
		unmark_run(sh, before);
		first = before;
	}
	touch_hot(sh);
	h->hot.end = first;
}

uint32_t chunks_longest_warm(struct arena_heap *h)
{
	for (int i = ARENA_BINS / 64; i >= 0; i--) {
		uint64_t word = h->warm.occupied[i];
		if (word != 0)
			return h->warm.head[i * 64 + 63 - __builtin_clzll(word)];
	}
	return 0;
}

uint64_t chunks_room(struct arena_heap *h)
{
	uint64_t room = h->chunk_count - h->hot.end;
	for (int i = ARENA_BINS / 64; i >= 0; i--) {
		uint64_t word = h->cold.occupied[i];
		if (word == 0)
			continue;
		uint32_t first = h->cold.head[i * 64 + 63 - __builtin_clzll(word)];
		uint64_t run = chunk_at(h, first)->run;
		return run > room ? run : room;
	}
	return room;
}

/* One kernel call instead of a page fault per page. Failing is harmless: the faults come then. */
static void populate(struct arena_heap *h, uint64_t begin, uint64_t end)
{
	if (begin < end)
		region_populate((uint8_t *)h + begin, end - begin);
}

void chunks_use(struct arena_heap *h, uint32_t first, uint64_t pages, uint64_t pages_now)
{
	uint64_t begin = 0, end = 0; /* the stretch to be populated */
	for (uint64_t done = 0; done < pages; done += ARENA_CHUNK_PAGES, first++) {
		uint8_t *resident = resident_of(h, first);
		uint64_t want = pages - done < ARENA_CHUNK_PAGES ? pages - done : ARENA_CHUNK_PAGES;
		uint64_t now = pages_now <= done ? 0 : pages_now - done;
		uint64_t at = (uint64_t)first << ARENA_CHUNK_SHIFT;
		if (now > want)
			now = want;
		if (*resident < now) {
			uint64_t from = at + *resident * (uint64_t)ARENA_PAGE_BYTES;
			if (from != end) {
				populate(h, begin, end);
				begin = from;
			}
			end = at + now * ARENA_PAGE_BYTES;
		}
		if (*resident < want)
			*resident = (uint8_t)want;
	}
	populate(h, begin, end);
}

void chunks_drop_tail(struct arena_heap *h, uint32_t first, uint64_t pages)
{
	uint32_t last = first + (uint32_t)((pages - 1) / ARENA_CHUNK_PAGES);
	uint64_t keep = (pages - 1) % ARENA_CHUNK_PAGES + 1;
	uint8_t *resident = resident_of(h, last);
	if (*resident <= keep)
		return;
	/* All of the chunk: what a reader faulted in behind `resident` goes, too. */
	if (region_punch(h, ((uint64_t)last << ARENA_CHUNK_SHIFT) + keep * ARENA_PAGE_BYTES,
			 (ARENA_CHUNK_PAGES - keep) * ARENA_PAGE_BYTES) == 0)
		*resident = (uint8_t)keep;
}

/* Gives back what an undone transaction made resident in the run. */
static void drop_residency(struct arena_heap *h, uint32_t first, uint64_t n)
{
	for (uint64_t i = 0; i < n; i++, first++) {
		uint8_t *resident = resident_of(h, first);
		if (*resident == 0)
			continue;
		if (region_punch(h, (uint64_t)first << ARENA_CHUNK_SHIFT, ARENA_CHUNK_BYTES) == 0)
			*resident = 0;
	}
}

/* The undone transaction's records name the heads of all runs that it took, cut or made longer. A
 * run that is cold again may have pages; so may what lies after `end` again, and behind the end of
 * a large block that did not grow after all. An empty chunk of small blocks may have lost pages
 * while it was part of a large block. */
void arena_rolled_back(struct shard *sh, uint64_t undo_from, size_t fresh_from)
{
	struct arena_heap *h = heap_of(sh);
	uintptr_t table = (uintptr_t)chunk_at(h, 0);
	bool is_end_lower = false;
	struct tx_record r;
	uint64_t at = atomic_load_explicit(&sh->page->undo_len, memory_order_relaxed);
	while (at > undo_from) {
		if (!tx_record_before(sh, &at, &r))
			BH_NEVER("the records were just applied");
		uint64_t i = ((uintptr_t)r.target - table) / sizeof(struct chunk);
		if (i >= h->chunk_count)
			continue;
		uint32_t index = (uint32_t)i;
		const struct chunk *c = chunk_at(h, index);
		if (index >= h->hot.end)
			is_end_lower = true;
		else if (c->run > h->chunk_count - index)
			continue; /* corrupt, which arena_verify() reports */
		else if (c->kind == CHUNK_SMALL)
			chunks_use(h, index, ARENA_CHUNK_PAGES, 0);
		else if (c->kind == CHUNK_COLD)
			drop_residency(h, index, c->run);
		else if (c->kind == CHUNK_LARGE && (c->pages - 1) / ARENA_CHUNK_PAGES + 1 == c->run)
			chunks_drop_tail(h, index, c->pages);
	}
#ifdef ARENA_ASAN
	/* The commit may have come as far as any of the frees; what is new as well is free. */
	for (size_t i = 0; i < sh->tx.freed_count; i++) {
		uint32_t index = chunk_of(h, sh->tx.freed[i]);
		if (index == UINT32_MAX)
			continue; /* behind the end, as before */
		enum chunk_kind kind = chunk_at(h, index)->kind;
		if (kind == CHUNK_SMALL || kind == CHUNK_LARGE)
			ARENA_UNPOISON(sh->tx.freed[i], arena_usable(sh, sh->tx.freed[i]));
	}
	for (size_t i = fresh_from; i < sh->tx.fresh_count; i++) {
		if (sh->tx.fresh[i].is_block)
			ARENA_POISON((void *)sh->tx.fresh[i].begin, sh->tx.fresh[i].len);
	}
#else
	(void)fresh_from;
#endif
	if (is_end_lower) {
		uint64_t brk = atomic_load_explicit(&h->pub.brk, memory_order_relaxed);
		if (brk >> ARENA_CHUNK_SHIFT > h->hot.end)
			drop_residency(h, h->hot.end, (brk >> ARENA_CHUNK_SHIFT) - h->hot.end);
	}
}
