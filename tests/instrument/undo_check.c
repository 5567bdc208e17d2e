/* BH_UNDO_CHECK: the proof that every store was preceded by a touch. Worker only; empty otherwise.
 *
 * A private shadow holds the arena and the page's [tx] words as they were when the last transaction
 * ended. When one is prepared, the undo records are applied for a moment: what lies in the
 * arena then must be the shadow again, byte for byte, except in memory that was dead at the begin
 * (blocks allocated in this transaction, spare capacity declared by tx_fresh). That is the very
 * thing a successor would rely on, so a missing touch, a touch after the store and a store outside
 * any transaction are all found, with the address. The undo records stay in force meanwhile, so
 * even this build survives a kill here; not later, for a successor may have to commit what was
 * prepared.
 *
 * Only memory that can be resident is compared (residency table), else every hole would be
 * faulted in. Costs time in proportion to the dataset per transaction: for tests.
 * BULKHEAD_UNDO_CHECK_EVERY=N compares the arena in one of N transactions. An untouched store is
 * then found later, unless the place is overwritten or freed first. */
#include "bulkhead/store/tx.h"

#ifdef BH_UNDO_CHECK

#include <stdlib.h>
#include <sys/mman.h>

#include "arena/arena-local.h"
#include "tx/tx-local.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"

struct undo_check {
	uint8_t *shadow; /* as long as the arena, sparse */
	uint64_t bytes;
	const struct arena *arena; /* that the shadow is of */
	uint8_t *resident;         /* pages per chunk that the shadow has a copy of */
	uint8_t *page;             /* shadow of the shardpage's header area */
	uint8_t *redo;
	uint64_t redo_cap;
	bool is_valid;
};

/* The [tx] words of the page. */
static const struct {
	size_t offset, len;
} page_words[] = {
	{ offsetof(struct shardpage, done), sizeof(uint64_t) },
	{ offsetof(struct shardpage, hlc), sizeof(uint64_t) },
	{ offsetof(struct shardpage, link), sizeof(((struct shardpage *)0)->link) },
	{ offsetof(struct shardpage, more_dbs), sizeof(uint64_t) },
	/* Of the first databases only: all of them would slow every transaction down. */
	{ offsetof(struct shardpage, keys), BH_MEMBER_DBS * sizeof(uint64_t) },
	{ offsetof(struct shardpage, expires), BH_MEMBER_DBS * sizeof(uint64_t) },
	{ offsetof(struct shardpage, log), offsetof(struct log_words, part_head) },
	{ offsetof(struct shardpage, followed), sizeof(uint64_t) },
};
enum { PAGE_WORDS = sizeof(page_words) / sizeof(page_words[0]) };

/* Copies that may read what AddressSanitizer regards as free; volatile keeps them from becoming
 * calls. */
__attribute__((no_sanitize("address"))) static void raw_copy(void *to, const void *from,
							     uint64_t len)
{
#ifdef ARENA_ASAN
	for (uint64_t i = 0; i < len; i++)
		((volatile uint8_t *)to)[i] = ((const volatile uint8_t *)from)[i];
#else
	memcpy(to, from, len);
#endif
}

__attribute__((no_sanitize("address"))) static bool raw_equal(const void *a, const void *b,
							      uint64_t len)
{
#ifdef ARENA_ASAN
	uint64_t i = 0;
	if (((uintptr_t)a | (uintptr_t)b) % 8 == 0) {
		for (; i + 8 <= len; i += 8) {
			if (*(const volatile uint64_t *)((const uint8_t *)a + i) !=
			    *(const volatile uint64_t *)((const uint8_t *)b + i))
				return false;
		}
	}
	for (; i < len; i++) {
		if (((const volatile uint8_t *)a)[i] != ((const volatile uint8_t *)b)[i])
			return false;
	}
	return true;
#else
	return memcmp(a, b, len) == 0;
#endif
}

__attribute__((no_sanitize("address"))) static uint8_t raw_byte(const void *p)
{
	return *(const volatile uint8_t *)p;
}

/* Most of a small arena is zero. A page of the shadow that was never written is the kernel's one
 * zero page, which stays in the CPU's cache. So only what differs is written. */
static void update_shadow(uint8_t *to, const uint8_t *from, uint64_t len)
{
	for (uint64_t at = 0; at < len; at += ARENA_PAGE_BYTES) {
		uint64_t n = len - at < ARENA_PAGE_BYTES ? len - at : ARENA_PAGE_BYTES;
		if (!raw_equal(to + at, from + at, n))
			raw_copy(to + at, from + at, n);
	}
}

typedef void piece_fn(struct shard *sh, uint64_t offset, uint64_t len);

static uint32_t brk_chunks(const struct arena_heap *h)
{
	return (uint32_t)(atomic_load_explicit(&h->pub.brk, memory_order_relaxed) >>
			  ARENA_CHUNK_SHIFT);
}

/* Calls fn for every piece of the arena that a transaction may change. */
static void for_each_piece(struct shard *sh, piece_fn *fn)
{
	static const uint8_t zeros[ARENA_PAGE_BYTES];
	struct arena_heap *h = heap_of(sh);
	uint32_t count = brk_chunks(h);
	uint64_t behind_brk = offsetof(struct arena, brk) + sizeof(uint64_t);
	fn(sh, 0, offsetof(struct arena, brk));
	fn(sh, behind_brk, sizeof(*h) - behind_brk);
	fn(sh, ARENA_CHUNK_TABLE_OFFSET, count * sizeof(struct chunk));
	fn(sh, h->bitmap_offset, (uint64_t)count * ARENA_BITMAP_WORDS * sizeof(uint64_t));
	for (uint32_t i = h->table_chunks; i < count; i++) {
		struct undo_check *check = sh->tx.check;
		uint8_t now = *resident_of(h, i);
		uint64_t at = (uint64_t)i << ARENA_CHUNK_SHIFT;
		/* Pages that came since are zero unless somebody wrote to them. */
		for (uint64_t page = check->resident[i]; page < now; page++)
			update_shadow(check->shadow + at + page * ARENA_PAGE_BYTES, zeros,
				      sizeof(zeros));
		check->resident[i] = now;
		if (now > 0)
			fn(sh, at, now * (uint64_t)ARENA_PAGE_BYTES);
	}
}

static int compare_ranges(const void *a, const void *b)
{
	const struct tx_range *x = a, *y = b;
	return (x->begin > y->begin) - (x->begin < y->begin);
}

/* Sorts the dead ranges and merges those that overlap, as spare capacity in a new block does. */
static void merge_ranges(struct tx *tx)
{
	size_t kept = 0;
	if (tx->fresh_count == 0)
		return;
	qsort(tx->fresh, tx->fresh_count, sizeof(*tx->fresh), compare_ranges);
	for (size_t i = 1; i < tx->fresh_count; i++) {
		struct tx_range *last = &tx->fresh[kept];
		const struct tx_range *r = &tx->fresh[i];
		if (r->begin > last->begin + last->len)
			tx->fresh[++kept] = *r;
		else if (r->begin + r->len > last->begin + last->len)
			last->len = r->begin + r->len - last->begin;
	}
	tx->fresh_count = kept + 1;
}

/* End of the dead range that contains `address`, or 0. */
static uintptr_t dead_until(const struct tx *tx, uintptr_t address)
{
	size_t low = 0, high = tx->fresh_count;
	while (low < high) {
		size_t middle = (low + high) / 2;
		if (tx->fresh[middle].begin <= address)
			low = middle + 1;
		else
			high = middle;
	}
	if (low == 0 || address - tx->fresh[low - 1].begin >= tx->fresh[low - 1].len)
		return 0;
	return tx->fresh[low - 1].begin + tx->fresh[low - 1].len;
}

static void compare_piece(struct shard *sh, uint64_t offset, uint64_t len)
{
	const uint8_t *now = (const uint8_t *)sh->arena + offset;
	const uint8_t *then = sh->tx.check->shadow + offset;
	for (uint64_t at = 0; at < len;) {
		uint64_t n = len - at < ARENA_PAGE_BYTES ? len - at : ARENA_PAGE_BYTES;
		if (raw_equal(now + at, then + at, n)) {
			at += n;
			continue;
		}
		while (raw_byte(now + at) == then[at])
			at++;
		uintptr_t until = dead_until(&sh->tx, (uintptr_t)now + at);
		if (until == 0)
			panic("undo check: byte at %p (arena offset %#lx, %#lx in its chunk) was "
			      "changed without a touch before the store: %#x at the begin, %#x "
			      "after undo",
			      (const void *)(now + at), (unsigned long)(offset + at),
			      (unsigned long)((offset + at) % ARENA_CHUNK_BYTES), then[at],
			      raw_byte(now + at));
		at = until - (uintptr_t)now;
	}
}

static void compare_page(struct shard *sh)
{
	const uint8_t *now = (const uint8_t *)sh->page;
	const uint8_t *then = sh->tx.check->page;
	for (int i = 0; i < PAGE_WORDS; i++) {
		for (size_t at = page_words[i].offset;
		     at < page_words[i].offset + page_words[i].len; at++) {
			if (now[at] != then[at])
				panic("undo check: word at offset %#zx of the shardpage was "
				      "changed without a touch before the store",
				      at);
		}
	}
}

static void skip_piece(struct shard *sh, uint64_t offset, uint64_t len)
{
	(void)sh;
	(void)offset;
	(void)len;
}

static bool is_comparison_due(void)
{
	static uint64_t every, count;
	if (every == 0) {
		const char *given = getenv("BULKHEAD_UNDO_CHECK_EVERY");
		every = given ? strtoull(given, NULL, 10) : 1;
	}
	return every <= 1 || ++count % every == 0;
}

static void compare_all(struct shard *sh)
{
	merge_ranges(&sh->tx);
	if (sh->tx.check->bytes > 0) /* the walk also follows changes of residency */
		for_each_piece(sh, is_comparison_due() ? compare_piece : skip_piece);
	compare_page(sh);
}

static void copy_piece(struct shard *sh, uint64_t offset, uint64_t len)
{
	update_shadow(sh->tx.check->shadow + offset, (const uint8_t *)sh->arena + offset, len);
}

static void copy_page(struct shard *sh)
{
	for (int i = 0; i < PAGE_WORDS; i++)
		memcpy(sh->tx.check->page + page_words[i].offset,
		       (const uint8_t *)sh->page + page_words[i].offset, page_words[i].len);
}

/* Everything that differed was touched or dead: only that has to be copied. */
static void copy_changes(struct shard *sh)
{
	struct tx *tx = &sh->tx;
	uintptr_t base = (uintptr_t)sh->arena;
	struct tx_record r;
	for (uint64_t at = tx->undo_len; at > 0;) {
		if (!tx_record_before(sh, &at, &r))
			BH_NEVER("our own records");
		if ((uintptr_t)r.target - base < tx->check->bytes)
			copy_piece(sh, (uintptr_t)r.target - base, r.len);
	}
	for (size_t i = 0; i < tx->fresh_count; i++)
		copy_piece(sh, tx->fresh[i].begin - base, tx->fresh[i].len);
	copy_page(sh);
}

static void unmap_shadow(struct undo_check *check)
{
	if (check->bytes > 0)
		(void)munmap(check->shadow, check->bytes);
	mem_free(check->resident);
	check->resident = NULL;
	check->bytes = 0;
}

void undo_check_reset(struct shard *sh)
{
	struct undo_check *check = sh->tx.check;
	BH_ASSERT(!sh->tx.is_open);
	if (check == NULL) {
		check = sh->tx.check = mem_calloc(1, sizeof(*check));
		check->page = mem_calloc(1, sizeof(struct shardpage));
	}
	unmap_shadow(check);
	check->arena = sh->arena;
	if (sh->arena != NULL) {
		check->bytes = sh->arena->bytes;
		check->shadow = mmap(NULL, check->bytes, PROT_READ | PROT_WRITE,
				     MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
		BH_ASSERT(check->shadow != MAP_FAILED);
		(void)madvise(check->shadow, check->bytes, MADV_NOHUGEPAGE);
		check->resident = mem_calloc(check->bytes >> ARENA_CHUNK_SHIFT, 1);
		for_each_piece(sh, copy_piece);
	}
	copy_page(sh);
	check->is_valid = true;
}

void undo_check_begin(struct shard *sh)
{
	struct undo_check *check = sh->tx.check;
	if (check != NULL && check->is_valid && check->arena == sh->arena)
		return;
	sh->tx.is_open = false;
	undo_check_reset(sh);
	sh->tx.is_open = true;
}

/* Saves what the records' targets hold now (`restore` false), or puts it back. */
static void exchange(struct shard *sh, bool restore)
{
	struct undo_check *check = sh->tx.check;
	struct tx_record r;
	uint64_t done = 0;
	for (uint64_t at = sh->tx.undo_len; at > 0;) {
		if (!tx_record_before(sh, &at, &r))
			BH_NEVER("our own records");
		if (restore)
			raw_copy(r.target, check->redo + done, r.len);
		else
			raw_copy(check->redo + done, r.target, r.len);
		done += r.len;
	}
}

__attribute__((no_sanitize("address"))) static void apply_images(struct shard *sh)
{
	struct tx_record r;
	for (uint64_t at = sh->tx.undo_len; at > 0;) {
		if (!tx_record_before(sh, &at, &r))
			BH_NEVER("our own records");
		raw_copy(r.target, r.image, r.len);
	}
}

void undo_check_prepare(struct shard *sh)
{
	struct undo_check *check = sh->tx.check;
	if (check->redo_cap < sh->tx.undo_len) {
		check->redo_cap = sh->tx.undo_len * 2;
		check->redo = mem_realloc(check->redo, check->redo_cap);
	}
	exchange(sh, false);
	apply_images(sh);
	compare_all(sh);
	exchange(sh, true);
}

void undo_check_commit(struct shard *sh)
{
	copy_changes(sh);
}

void undo_check_rollback(struct shard *sh)
{
	compare_all(sh);
	copy_changes(sh);
}

void undo_check_fini(struct shard *sh)
{
	struct undo_check *check = sh->tx.check;
	if (check == NULL)
		return;
	unmap_shadow(check);
	mem_free(check->page);
	mem_free(check->redo);
	mem_free(check);
	sh->tx.check = NULL;
}

void tx_fresh(struct shard *sh, const void *ptr, size_t len)
{
	if (len == 0)
		return;
	tx_assert_locked(sh, ptr, len);
	tx_fresh_add(sh, ptr, len, false);
}

#endif
