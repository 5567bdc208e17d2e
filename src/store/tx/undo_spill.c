/* The oldest records are copied to a block of the spill file, at the same positions, and their
 * memory is returned. The undo area's first TX_UNDO_KEEP_BYTES stay, so a small transaction never
 * looks at the two words that describe the block.
 *
 *   undo area:  kept | ……… hole ……… | newer records      ← undo_len
 *   block:      the oldest records  ← len
 *
 * The file is never synced: only shared memory refers to it.
 *
 * Invariant: after every store, the file has the first `len` bytes of records at `offset`. Records
 * are copied before the words name them, and their old place is given up after that. `len` is 0, or
 * above TX_UNDO_KEEP_BYTES.
 */
#include "bulkhead/store/undo_spill.h"

#include <sys/param.h>

#include "arena/arena-local.h"
#include "tx/tx-local.h"

#include "bulkhead/base/buf.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"

enum {
	STEP_BYTES = 1 << 20, /* of records in one move, and of growth before the first */
	ROOM_SHARE = 16,      /* of the free memory; logs and a reply need the rest */
};

struct spilled_words {
	_Atomic uint64_t offset, len;
};

static const uint8_t *file;
static struct buf block;
/* The latest transactions that were short of memory and of disk space, by tx.begun_id. */
static uint64_t short_tx, failed_tx;
static uint64_t used_when_short; /* of the arena */

static struct spilled_words *words_of(const struct shardpage *page)
{
	return (void *)((uintptr_t)page + UNDO_SPILL_WORDS_OFFSET);
}

static void publish(_Atomic uint64_t *word, uint64_t value)
{
	atomic_signal_fence(memory_order_seq_cst);
	atomic_store_explicit(word, value, memory_order_relaxed);
	atomic_signal_fence(memory_order_seq_cst);
}

/* ---- reading ---- */

void undo_spill_use(const uint8_t *base)
{
	file = base;
}

struct spill_range undo_spill_find(const struct shardpage *page)
{
	const struct spilled_words *words = words_of(page);
	if (page->undo_len <= TX_UNDO_KEEP_BYTES || words->len == 0 ||
	    words->len > SHARDPAGE_UNDO_BYTES || words->offset > SPILL_FILE_BYTES_MAX - words->len)
		return (struct spill_range){ 0 };
	return (struct spill_range){ words->offset, words->len };
}

uint64_t undo_spill_bytes(const struct shard *sh)
{
	return sh->tx.undo_len > TX_UNDO_KEEP_BYTES ? block.len : 0;
}

const uint8_t *undo_spill_area(const struct shardpage *page, uint64_t end)
{
	const struct spill_range range = undo_spill_find(page);
	if (end <= TX_UNDO_KEEP_BYTES || end > range.bytes)
		return (const uint8_t *)page + SHARDPAGE_UNDO_OFFSET;
	return file != NULL ? file + range.offset : NULL;
}

/* ---- writing ---- */

static void name_block(const struct shard *sh, const struct buf *b)
{
	publish(&words_of(sh->page)->offset, (uint64_t)((const uint8_t *)b->data - file));
}

/* spill_reserve() would free a block that it moves while the words still name it. */
static bool reserve(const struct shard *sh, uint64_t len)
{
	struct buf larger = { 0 };
	if (len <= block.cap)
		return true;
	if (file == NULL || !spill_reserve(&larger, 2 * len))
		return false;
	buf_append(&larger, block.data, block.len);
	name_block(sh, &larger);
	buf_free(&block);
	block = larger;
	return true;
}

bool undo_spill_move(struct shard *sh)
{
	const uint64_t from = block.len, to = sh->tx.undo_len;
	if (to <= from + STEP_BYTES)
		return true;
	if (failed_tx == sh->tx.begun_id || !reserve(sh, to)) {
		failed_tx = sh->tx.begun_id;
		return false;
	}
	_Static_assert(STEP_BYTES >= TX_UNDO_KEEP_BYTES, "see the invariant");
	buf_append(&block, sh->tx.undo + from, to - from);
	FAULT_POINT("tx-spill");
	publish(&words_of(sh->page)->len, to);
	(void)region_punch(sh->page, SHARDPAGE_UNDO_OFFSET + TX_UNDO_KEEP_BYTES,
			   to - TX_UNDO_KEEP_BYTES);
	return true;
}

void undo_spill_cut(struct shard *sh, uint64_t len)
{
	struct spilled_words *words = words_of(sh->page);
	if (words->len <= len)
		return;
	block.len = len > TX_UNDO_KEEP_BYTES ? len : 0;
	publish(&words->len, block.len);
	if (block.len == 0)
		buf_free(&block);
}

/* ---- when ---- */

static bool is_much(const struct shard *sh, uint64_t bytes)
{
	return bytes >= STEP_BYTES && bytes > memory_room(sh) / ROOM_SHARE;
}

/* Logs of removals spill by themselves (effect_spill_removals()). So from the first shortage on,
 * only the arena's growth can make memory_enforce() abort the removal. */
bool undo_spill_step(struct shard *sh)
{
	struct memory_account *a = &sh->account;
	const uint64_t tx = sh->tx.begun_id;
	if (a->grown_tx != tx || failed_tx == tx || file == NULL)
		return false;
	if (short_tx != tx) {
		if (!is_much(sh, a->grown_bytes))
			return false;
		short_tx = tx;
		used_when_short = arena_used_bytes(sh);
	}
	if (!undo_spill_move(sh))
		return false;
	a->grown_bytes = arena_used_bytes(sh) - MIN(arena_used_bytes(sh), used_when_short);
	a->checked_bytes = MIN(a->checked_bytes, a->grown_bytes);
	return true;
}

bool undo_spill_is_preferred(struct shard *sh, uint64_t bytes)
{
	enum { BLOCK_SHARE = 4 };
	return file != NULL && bytes >= STEP_BYTES && bytes > memory_room(sh) / BLOCK_SHARE;
}

/* The first chunk stays, because it has the head of the value. */
static uint32_t chunks_to_return(const struct shard *sh, const void *freed)
{
	const uint32_t chunks = (uint32_t)(arena_usable(sh, freed) >> ARENA_CHUNK_SHIFT);
	return chunks > 0 ? chunks - 1 : 0;
}

/* Returns the bytes that the kernel has got. A rollback also restores the residency table. */
static uint64_t return_block(struct shard *sh, void *freed)
{
	struct arena_heap *h = heap_of(sh);
	const uint32_t first = chunk_of(h, freed) + 1, end = first + chunks_to_return(sh, freed);
	uint32_t i = first;
	for (; i < end && tx_undo_room(sh) > TX_UNDO_SOFT_BYTES; i++) {
		tx_touch(sh, chunk_memory(h, i), ARENA_CHUNK_BYTES);
		tx_touch_quiet(sh, resident_of(h, i), 1);
		if (!undo_spill_move(sh) ||
		    region_punch(h, (uint64_t)i << ARENA_CHUNK_SHIFT, ARENA_CHUNK_BYTES) != 0)
			break;
		*resident_of(h, i) = 0;
	}
	return (uint64_t)(i - first) << ARENA_CHUNK_SHIFT;
}

void undo_spill_make_room(struct shard *sh, void *freed, uint64_t bytes)
{
	const bool is_measured = sh->node_ceiling != 0; /* not during recovery */
	if (file == NULL || (is_measured && memory_allows(sh, bytes)))
		return;
	memory_enforce(sh, bytes, 0); /* a client's write is refused instead */
	(void)return_block(sh, freed);
}

void *undo_spill_alloc(struct shard *sh, uint64_t bytes)
{
	uint64_t returned = 0;
	for (size_t i = 0; i < sh->tx.freed_count && file != NULL; i++)
		returned += (uint64_t)chunks_to_return(sh, sh->tx.freed[i]) << ARENA_CHUNK_SHIFT;
	if (!memory_allows(sh, bytes - MIN(bytes, returned)))
		return NULL;
	returned = 0;
	for (size_t i = 0; i < sh->tx.freed_count && returned < bytes; i++)
		returned += return_block(sh, sh->tx.freed[i]);
	if (!memory_allows(sh, bytes - MIN(bytes, returned)))
		return NULL;
	/* The arena counts the freed blocks as used until the commit. */
	sh->node_ceiling += returned;
	void *taken = arena_alloc(sh, bytes);
	sh->node_ceiling -= returned;
	return taken;
}
