/* Undo: reading the records back, in the worker that wrote them or in its successor.
 *
 * A successor trusts the undo area less than its own memory: the predecessor may have run wild
 * before it died. So all records are checked, address by address, before the first byte is
 * restored, and the caller goes cold if they make no sense. Restoring is absolute (images, not
 * differences) and ends with undo_len = 0, so a successor that dies here leaves the next one the
 * same work. */
#include "arena/arena-local.h"
#include "tx/tx-local.h"

#include "bulkhead/base/fault.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/region.h"

/* Moves *at over the gap that ends there, if there is one. False: it makes no sense. */
static bool skip_gap(const uint8_t *undo, uint64_t *at)
{
	struct tx_foot foot;
	if (undo == NULL)
		return false;
	if (*at < sizeof(foot))
		return true;
	memcpy(&foot, undo + *at - sizeof(foot), sizeof(foot));
	if (!(foot.len & TX_FOOT_IS_GAP))
		return true;
	const uint64_t bytes = foot.len - TX_FOOT_IS_GAP;
	if (bytes > *at || foot.check != tx_foot_check(0, foot.len, *at - bytes))
		return false;
	*at -= bytes;
	return true;
}

bool tx_record_before(const struct shard *sh, uint64_t *at, struct tx_record *ret)
{
	const uint8_t *undo = undo_spill_area(sh->page, *at);
	struct tx_foot foot;
	uint64_t end = *at;
	if (undo == NULL || end < sizeof(foot) || end > SHARDPAGE_UNDO_BYTES || end % 8 != 0)
		return false;
	end -= sizeof(foot);
	memcpy(&foot, undo + end, sizeof(foot));
	uint64_t image_bytes = tx_image_bytes(foot.len);
	if (foot.len == 0 || image_bytes > end)
		return false;
	end -= image_bytes;
	if (foot.check != tx_foot_check(foot.address, foot.len, end))
		return false;
	ret->target = (uint8_t *)(uintptr_t)foot.address;
	ret->image = undo + end;
	ret->len = foot.len;
	*at = end;
	return skip_gap(undo_spill_area(sh->page, end), at);
}

/* Of a record that is not to be restored, because the arena is given up. */
static bool is_in_arena(const struct shard *sh, const struct tx_record *r)
{
	uint64_t begin = BH_ARENA_BASE + sh->index * BH_ARENA_STRIDE;
	if (sh->arena != NULL)
		begin = (uintptr_t)sh->arena;
	return (uintptr_t)r->target - begin < BH_ARENA_STRIDE &&
	       r->len <= begin + BH_ARENA_STRIDE - (uintptr_t)r->target;
}

bool tx_apply_undo(struct shard *sh, bool with_arena, uint64_t from)
{
	uint64_t undo_len = atomic_load_explicit(&sh->page->undo_len, memory_order_relaxed);
	struct tx_record r;
	for (uint64_t at = undo_len; at > from;) {
		if (!tx_record_before(sh, &at, &r))
			return false;
		if (!with_arena && is_in_arena(sh, &r))
			continue;
		if (!tx_range_is_legal(sh, (uintptr_t)r.target, r.len))
			return false;
	}
	for (uint64_t at = undo_len; at > from;) {
		if (!tx_record_before(sh, &at, &r))
			BH_NEVER("checked above");
		if (with_arena || !is_in_arena(sh, &r)) {
			ARENA_UNPOISON(r.target, r.len); /* of a block that was freed, or new */
			memcpy(r.target, r.image, r.len);
		}
		FAULT_POINT("tx-undo");
	}
	return true;
}

/* Also the undo area's pages: the predecessor may have died before it gave them back. */
static void close_undo(struct shard *sh)
{
	atomic_signal_fence(memory_order_seq_cst);
	atomic_store_explicit(&sh->page->undo_len, 0, memory_order_relaxed);
	atomic_signal_fence(memory_order_seq_cst);
	undo_spill_cut(sh, 0);
	(void)region_punch(sh->page, SHARDPAGE_UNDO_OFFSET + TX_UNDO_KEEP_BYTES,
			   SHARDPAGE_UNDO_BYTES - TX_UNDO_KEEP_BYTES);
}

static enum tx_recovery undo_open(struct shard *sh, bool keep_arena)
{
	BH_ASSERT(!sh->tx.is_open);
	BH_ASSERT(!keep_arena || sh->arena != NULL);
	bool was_open = atomic_load_explicit(&sh->page->undo_len, memory_order_relaxed) != 0;
	/* Whatever the predecessor reached, no reader may look while images are restored. */
	tx_readers_stop(sh);
	if (was_open) {
		if (!tx_apply_undo(sh, keep_arena, 0))
			return TX_RECOVERY_CORRUPT;
		if (keep_arena)
			arena_rolled_back(sh, 0, 0);
		sh->page->stats.rollbacks++;
	}
	close_undo(sh);
	return was_open ? TX_RECOVERY_ROLLED_BACK : TX_RECOVERY_CLEAN;
}

enum tx_recovery tx_recover_unverified(struct shard *sh)
{
	return undo_open(sh, true);
}

enum tx_recovery tx_recover(struct shard *sh, bool keep_arena)
{
	const enum tx_recovery result = undo_open(sh, keep_arena);
	if (keep_arena && result != TX_RECOVERY_CORRUPT) {
		arena_poison_free(sh);
		tx_check_reset(sh);
		tx_readers_resume(sh);
	}
	return result;
}

void tx_recover_commit(struct shard *sh)
{
	BH_ASSERT(!sh->tx.is_open);
	tx_readers_stop(sh);
	close_undo(sh);
	arena_poison_free(sh);
	tx_check_reset(sh);
	tx_readers_resume(sh);
}

void tx_discard(struct shard *sh)
{
	BH_ASSERT(!sh->tx.is_open);
	tx_readers_stop(sh);
	close_undo(sh);
}

uint64_t tx_word_at(const struct shard *sh, const struct tx_savepoint *point, const void *word)
{
	struct tx_record r;
	uint64_t now, before;
	memcpy(&now, word, sizeof(now));
	before = now;
	for (uint64_t at = sh->page->undo_len; at > point->undo_len;) {
		if (!tx_record_before(sh, &at, &r))
			return now;
		uint64_t offset = (uintptr_t)word - (uintptr_t)r.target;
		if (offset < r.len && r.len - offset >= sizeof(before))
			memcpy(&before, r.image + offset, sizeof(before));
	}
	return before;
}

uint64_t tx_word_before(struct shardpage *page, const void *word)
{
	return tx_word_at(&(struct shard){ .page = page }, &(struct tx_savepoint){ 0 }, word);
}
