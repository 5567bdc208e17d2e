/* Transactions: undo records, commit, rollback, stamps.
 *
 * Runs in the worker. The arena and the page outlive it, so every state that a kill can leave must
 * be one that tx_recover.c understands:
 *
 *   undo_len   seq    meaning
 *   0          even   nothing open
 *   0          odd    killed between "seq is odd" and the first record, or between the commit
 *                     and "seq is even"; also readers stopped on purpose (cold start)
 *   > 0        odd    open: the images below undo_len, newest first, lead back to the begin
 *   > 0        even   open, and so far nothing that direct readers look at was touched
 *
 * In each of them, any partitions may be locked. A successor locks and unlocks them all.
 *
 * Panics: a touch outside the shard's memory or outside a transaction; outside of tx_try() also an
 * exhausted undo area. */

#include <setjmp.h>

#include "arena/arena-local.h"
#include "tx/tx-local.h"

#include "bulkhead/base/fault.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/spill.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/post.h"
#include "bulkhead/store/replicated.h"
#include "bulkhead/store/undo_spill.h"
#include "bulkhead/store/watch.h"

/* Room for lists of freed blocks that is kept from one transaction to the next. */
enum { FREED_KEEP = 4096, FRESH_KEEP = 4096 };
/* Of the buffer that a transaction's effects are gathered in. */
enum { JOURNAL_KEEP_BYTES = 1 << 20 };
_Static_assert((int)JOURNAL_KEEP_BYTES <= (int)SPILL_BYTES_MIN,
	       "a spilled frame is read after its commit, so its buffer must not be reused");

/* A transaction over many elements touches some words again and again: bitmaps of the allocator,
 * counts in nodes. The first image of a range is the one that counts, so the later ones are left
 * out, as far as a table with one place for each hash value remembers. */
struct tx_saved {
	uintptr_t at;
	uint32_t len;
	uint32_t id; /* low half of tx.id then: behind a savepoint the image does not count */
};
enum { SAVED_SHIFT = 16, SAVED_PLACES = 1 << SAVED_SHIFT };
/* Undo bytes from which it is asked; where every limit shall be reached, soon. */
#ifdef BH_UNDO_CHECK
enum { SAVED_FROM = 512 };
#else
enum { SAVED_FROM = TX_UNDO_KEEP_BYTES };
#endif

/* The reason is volatile because it changes between setjmp() and longjmp(). */
struct tx_refuge {
	jmp_buf env;
	struct tx_refuge *outer;
	volatile enum tx_shortage what;
};

static uint64_t undo_max(const struct shard *sh)
{
	return sh->undo_bytes_max != 0 ? sh->undo_bytes_max : SHARDPAGE_UNDO_BYTES;
}

uint64_t tx_undo_room(const struct shard *sh)
{
	uint64_t max = undo_max(sh);
	return max > sh->tx.undo_len ? max - sh->tx.undo_len : 0;
}

/* Freeing a block saves up to three words. The rest happens at most once per chunk. */
bool tx_can_end(const struct shard *sh)
{
	enum {
		REPLY_UNDO = 65536,
		CHUNK_UNDO = 1024,
		BLOCK_UNDO = 3 * (8 + sizeof(struct tx_foot))
	};
	const uint64_t blocks = sh->tx.freed_count, chunks = heap_of(sh)->hot.end;
	const uint64_t bytes =
		blocks <= chunks ? blocks * CHUNK_UNDO : chunks * CHUNK_UNDO + blocks * BLOCK_UNDO;
	return tx_undo_room(sh) >= REPLY_UNDO + bytes;
}

/* The rollback frees the transaction's own buffers, so they are not lost. */
static void count_lost(struct shard *sh, size_t heap_before)
{
	size_t kept = heap_before + sh->journal.frame.cap + sh->recording.ops.cap;
	if (mem_used() > kept)
		sh->tx.lost_bytes += mem_used() - kept;
}

enum tx_shortage tx_try(struct shard *sh, void (*fn)(void *arg), void *arg)
{
	struct tx_refuge refuge; /* not cleared: the registers are most of it */
	refuge.what = TX_SHORT_OF_NOTHING;
	refuge.outer = sh->tx.refuge;
	sh->tx.refuge = &refuge;
	size_t heap = mem_used();
	if (setjmp(refuge.env) == 0)
		fn(arg);
	else
		count_lost(sh, heap);
	sh->tx.refuge = refuge.outer;
	return refuge.what;
}

void tx_out_of_room(struct shard *sh, enum tx_shortage what, const char *text)
{
	struct tx_refuge *refuge = sh->tx.refuge;
	if (refuge == NULL)
		panic("%s in shard %u", text, sh->index);
	refuge->what = what;
	longjmp(refuge->env, 1);
}

void tx_begin(struct shard *sh)
{
	struct tx *tx = &sh->tx;
	BH_ASSERT(!tx->is_open);
	tx->undo = (uint8_t *)sh->page + SHARDPAGE_UNDO_OFFSET;
	tx->begun_id = ++tx->id;
	tx->fast_len = undo_max(sh) < 2 * SAVED_FROM ? 0 : SAVED_FROM;
	tx->is_open = true;
	undo_check_begin(sh);
	lock_check_begin(sh);
}

bool tx_range_is_legal(const struct shard *sh, uint64_t address, uint64_t len)
{
	if (len == 0 || len > TX_TOUCH_MAX)
		return false;
	if (sh->arena != NULL) {
		uint64_t offset = address - (uintptr_t)sh->arena;
		if (offset < sh->arena->bytes)
			return len <= sh->arena->bytes - offset;
	}
	uint64_t offset = address - (uintptr_t)sh->page;
	if (offset >= SHARDPAGE_UNDO_OFFSET || len > SHARDPAGE_UNDO_OFFSET - offset)
		return false;
	bool has_seq = offset < offsetof(struct shardpage, done) &&
		       offset + len > offsetof(struct shardpage, seq);
	bool has_undo_len = offset < offsetof(struct shardpage, hlc) &&
			    offset + len > offsetof(struct shardpage, undo_len);
	return !has_seq && !has_undo_len;
}

static void forget_saved(struct tx *tx)
{
	mem_free(tx->saved);
	tx->saved = NULL;
}

/* Is an image of the range in the undo area? If not, it is taken to be from here on. */
static bool was_saved(struct tx *tx, const void *ptr, size_t len)
{
	if (tx->saved == NULL)
		tx->saved = mem_calloc(SAVED_PLACES, sizeof(*tx->saved));
	uint64_t mixed = (uintptr_t)ptr * 0x9e3779b97f4a7c15ull;
	struct tx_saved *place = &tx->saved[mixed >> (64 - SAVED_SHIFT)];
	uint32_t id = (uint32_t)tx->id;
	if (place->at == (uintptr_t)ptr && place->len >= len && place->id == id)
		return true;
	*place = (struct tx_saved){ (uintptr_t)ptr, (uint32_t)len, id };
	return false;
}

void tx_touch_quiet_any(struct shard *sh, const void *ptr, size_t len)
{
	struct tx *tx = &sh->tx;
	if (!tx->is_open)
		panic("tx: touch of %p outside a transaction", ptr);
	if (!tx_range_is_legal(sh, (uintptr_t)ptr, len))
		panic("tx: touch of %zu bytes at %p, not in shard %u", len, ptr, sh->index);
	if (tx->undo_len >= SAVED_FROM && was_saved(tx, ptr, len))
		return;
	uint64_t image_bytes = tx_image_bytes(len);
	/* A lowered limit applies only where exhaustion can become an error reply. Maintenance and
	 * the error reply itself are small, but cannot fail: they have the whole area. */
	uint64_t room = tx->refuge ? tx_undo_room(sh) : SHARDPAGE_UNDO_BYTES - tx->undo_len;
	if (image_bytes + sizeof(struct tx_foot) > room)
		tx_out_of_room(sh, TX_SHORT_OF_UNDO, "tx: undo area exhausted");
	if (tx->undo_len + image_bytes > TX_UNDO_KEEP_BYTES)
		memory_enforce(sh, 0, image_bytes + sizeof(struct tx_foot));
	tx_record(sh, ptr, len);
}

void tx_touch_any(struct shard *sh, const void *ptr, size_t len)
{
	struct tx *tx = &sh->tx;
	tx_assert_locked(sh, ptr, len);
	if (tx->fast_span == 0 && tx->is_open) {
		tx_lock_shard(sh);
		if (sh->arena != NULL) {
			tx->fast_base = (uintptr_t)sh->arena;
			tx->fast_span = sh->arena->bytes - TX_INLINE_MAX;
		}
	}
	if ((uintptr_t)ptr - tx->fast_base < tx->fast_span && tx_is_quick(tx, len))
		tx_record(sh, ptr, len);
	else
		tx_touch_quiet_any(sh, ptr, len);
}

void tx_fresh_add(struct shard *sh, const void *ptr, uint64_t len, bool is_block)
{
	struct tx *tx = &sh->tx;
	BH_ASSERT(tx->is_open);
	MEM_MAKE_ROOM(tx->fresh, tx->fresh_count, tx->fresh_cap, 64);
	tx->fresh[tx->fresh_count++] = (struct tx_range){ (uintptr_t)ptr, len, is_block };
}

bool tx_is_full(const struct shard *sh)
{
	return sh->tx.undo_len > sh->tx.command_undo_len + TX_UNDO_SOFT_BYTES &&
	       sh->tx.undo_len > undo_spill_bytes(sh) + TX_UNDO_SOFT_BYTES;
}

static void shrink_lists(struct tx *tx)
{
	if (tx->freed_cap > FREED_KEEP) {
		tx->freed = mem_realloc(tx->freed, FREED_KEEP * sizeof(*tx->freed));
		tx->freed_cap = FREED_KEEP;
	}
	if (tx->fresh_cap > FRESH_KEEP) {
		tx->fresh = mem_realloc(tx->fresh, FRESH_KEEP * sizeof(*tx->fresh));
		tx->fresh_cap = FRESH_KEEP;
	}
}

static void cut_journal(struct shard *sh, size_t len)
{
	struct buf *b = &sh->journal.frame;
	BH_ASSERT(len <= b->len);
	if (sh->journal.moved_to != NULL)
		memcpy(b->data, sh->journal.moved_to, len);
	sh->journal.moved_to = NULL;
	if (sh->journal.staged > len)
		sh->journal.staged = len;
	b->len = len;
	if (len == 0 && b->cap > JOURNAL_KEEP_BYTES)
		buf_free(b);
}

static void cut_recording(struct shard *sh, size_t len)
{
	struct recording *rec = &sh->recording;
	sh->tx.fixed_stamp = 0;
	if (rec->recorder == NULL)
		return;
	rec->intent.use = STRING_PLAIN;
	rec->ops.len = len;
	if (len == 0 && rec->ops.cap > JOURNAL_KEEP_BYTES)
		buf_free(&rec->ops);
}

/* Common end of commit and rollback. The store to undo_len is the commit point. */
static void finish(struct shard *sh, bool is_committed)
{
	struct tx *tx = &sh->tx;
	uint64_t undo_len = tx->undo_len;
	tx->fast_span = tx->fast_len = 0;
	tx->undo_len = tx->command_undo_len = 0;
	if (tx->freed_count > tx->freed_peak)
		tx->freed_peak = tx->freed_count;
	tx->freed_count = 0;
	tx->fresh_count = 0;
	tx->is_open = tx->is_prepared = false;
	if (undo_len != 0) {
		atomic_signal_fence(memory_order_seq_cst);
		atomic_store_explicit(&sh->page->undo_len, 0, memory_order_relaxed);
		atomic_signal_fence(memory_order_seq_cst);
		FAULT_POINT("tx-committed");
	}
	if (sh->journal.frame.len > 0 && is_committed && sh->journal.on_commit != NULL)
		sh->journal.on_commit(sh);
	if (is_committed && sh->fence.has_primary && sh->recording.recorder != NULL)
		sh->recording.recorder->committed(sh);
	tx_unlock(sh);
	if (sh->watches)
		watch_settle(sh, is_committed);
	if (sh->post.letters.len > 0)
		post_cut(sh, 0);
	sh->post.is_replacing = false;
	if (sh->post.subkeys.cap > 0)
		buf_free(&sh->post.subkeys);
	if (sh->journal.frame.len > 0)
		cut_journal(sh, 0);
	sh->journal.shards = 0;
	sh->journal.is_run = false;
	cut_recording(sh, 0);
	if (undo_len > sh->page->stats.undo_bytes_peak)
		sh->page->stats.undo_bytes_peak = undo_len;
	if (__builtin_expect(tx->saved != NULL, 0)) {
		forget_saved(tx);
		shrink_lists(tx);
	}
	if (__builtin_expect(undo_len > TX_UNDO_KEEP_BYTES, 0)) {
		undo_spill_cut(sh, 0);
		(void)region_punch(sh->page, SHARDPAGE_UNDO_OFFSET + TX_UNDO_KEEP_BYTES,
				   undo_len - TX_UNDO_KEEP_BYTES);
		shrink_lists(tx);
	}
}

void tx_prepare(struct shard *sh)
{
	BH_ASSERT(sh->tx.is_open);
	if (!sh->tx.is_prepared) {
		post_deliver(sh);
		if (sh->recording.ops.len > 0)
			sh->recording.recorder->prepare(sh);
		if (sh->journal.append)
			sh->journal.append(sh);
	}
	if (sh->tx.freed_count > 0 && !sh->tx.is_prepared)
		arena_apply_frees(sh);
	if (!sh->tx.is_prepared)
		undo_check_prepare(sh);
	sh->tx.is_prepared = true;
}

void tx_commit(struct shard *sh)
{
	tx_prepare(sh);
	undo_check_commit(sh);
	FAULT_POINT("tx-commit");
	finish(sh, true);
}

void tx_rollback(struct shard *sh)
{
	struct tx *tx = &sh->tx;
	BH_ASSERT(tx->is_open);
	if (!tx_apply_undo(sh, true, 0))
		panic("tx: undo area of shard %u contradicts itself", sh->index);
	arena_rolled_back(sh, 0, 0);
	undo_check_rollback(sh);
	FAULT_POINT("tx-rollback");
	sh->page->stats.rollbacks++;
	finish(sh, false);
}

struct tx_savepoint tx_save(struct shard *sh)
{
	struct tx *tx = &sh->tx;
	BH_ASSERT(tx->is_open && !tx->is_prepared);
	tx->id++; /* nothing counts as saved in this transaction */
	tx->command_undo_len = tx->undo_len;
	return (struct tx_savepoint){ tx->undo_len,          tx->freed_count,
				      tx->fresh_count,       sh->post.letters.len,
				      sh->journal.frame.len, sh->recording.ops.len };
}

void tx_cut_undo(struct shard *sh, uint64_t len)
{
	struct tx *tx = &sh->tx;
	const uint64_t before = tx->undo_len,
		       kept = len > TX_UNDO_KEEP_BYTES ? len : TX_UNDO_KEEP_BYTES;
	tx->undo_len = len;
	atomic_signal_fence(memory_order_seq_cst);
	atomic_store_explicit(&sh->page->undo_len, len, memory_order_relaxed);
	atomic_signal_fence(memory_order_seq_cst);
	tx->id++; /* the images are gone */
	if (before > TX_UNDO_KEEP_BYTES)
		undo_spill_cut(sh, len);
	if (before > sh->page->stats.undo_bytes_peak)
		sh->page->stats.undo_bytes_peak = before;
	if (before > kept)
		(void)region_punch(sh->page, SHARDPAGE_UNDO_OFFSET + kept, before - kept);
}

void tx_rollback_to(struct shard *sh, const struct tx_savepoint *point)
{
	struct tx *tx = &sh->tx;
	BH_ASSERT(tx->is_open && !tx->is_prepared && point->undo_len <= tx->undo_len);
	if (!tx_apply_undo(sh, true, point->undo_len))
		panic("tx: undo area of shard %u contradicts itself", sh->index);
	arena_rolled_back(sh, point->undo_len, point->fresh_count);
	/* The records go when what they restore is in place: who dies before restores it again. */
	tx_cut_undo(sh, point->undo_len);
	tx->freed_count = point->freed_count;
	post_cut(sh, point->post_len);
	buf_clear(&sh->post.subkeys); /* savepoints lie between commands */
	cut_journal(sh, point->journal_len);
	cut_recording(sh, point->ops_len);
}

void tx_unprepare(struct shard *sh, const struct tx_savepoint *point)
{
	BH_ASSERT(sh->tx.is_prepared);
	sh->tx.is_prepared = false;
	tx_rollback_to(sh, point);
}

uint64_t tx_stamp_unchanged(struct shard *sh)
{
	enum { ACTOR_BITS = 12, LOGICAL_BITS = 11 };
	if (sh->tx.fixed_stamp != 0)
		return sh->tx.fixed_stamp;
	uint64_t now_ms = shard_steady_ms(sh);
	uint64_t now = now_ms > TX_STAMP_EPOCH_MS ? now_ms - TX_STAMP_EPOCH_MS : 0;
	uint64_t time = now << LOGICAL_BITS;
	uint64_t after = (sh->page->hlc >> ACTOR_BITS) + 1;
	/* A full logical counter carries into the milliseconds, which keeps the order. */
	uint64_t stamp = (time > after ? time : after) << ACTOR_BITS | (sh->actor & 0xfffu);
	tx_touch_quiet(sh, &sh->page->hlc, sizeof(sh->page->hlc));
	sh->page->hlc = stamp;
	return stamp;
}

uint64_t tx_stamp(struct shard *sh)
{
	sh->page->changes++;
	return tx_stamp_unchanged(sh);
}

void tx_stamp_seen(struct shard *sh, uint64_t stamp)
{
	if (sh->page->hlc >= stamp)
		return;
	tx_touch_quiet(sh, &sh->page->hlc, sizeof(sh->page->hlc));
	sh->page->hlc = stamp;
}

void tx_check_reset(struct shard *sh)
{
	undo_check_reset(sh);
	lock_check_fini(sh);
}

void tx_fini(struct shard *sh)
{
	struct tx *tx = &sh->tx;
	BH_ASSERT(!tx->is_open);
	mem_free(tx->saved);
	mem_free(tx->freed);
	mem_free(tx->fresh);
	buf_free(&sh->post.letters);
	buf_free(&sh->journal.frame);
	buf_free(&sh->recording.ops);
	undo_check_fini(sh);
	lock_check_fini(sh);
	*tx = (struct tx){ .id = tx->id };
}
