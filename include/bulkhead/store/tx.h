/* A request is a transaction (PROTOCOLS 1).
 *
 *   tx_begin → tx_touch(words about to change) … stores … → tx_commit | tx_rollback
 *
 * Before any store into the arena, or into a word of the shardpage marked [tx], its before-image
 * goes to the undo area. A block allocated in the open transaction needs no touch, a block freed in
 * it is handed back to the allocator inside the transaction, right before the commit, so nothing
 * can reuse it earlier (store/compact.h has the exception). The commit is one store, undo_len = 0.
 *
 *   undo area:  image 0 | foot 0 | image 1 | foot 1 | … ← undo_len      (images padded to 8 bytes)
 *
 * A foot names the address and the length of the image before it, so the records are walked
 * backwards from undo_len. Order: image and foot are complete before undo_len covers them, and
 * undo_len covers them before the caller's store. Compiler barriers suffice for both on every
 * architecture: nobody reads the undo area while the writer lives, and a signal that ends a process
 * does so between two of its instructions, after which the kernel has made all its stores visible
 * to whoever learns of the death by waitid.
 *
 * Direct readers are different, they run at the same time. For them there are sequence locks, odd
 * from before the first store until after the commit or rollback. Readers of keys use the lock of
 * the partition, which mutators take with tx_lock_partition(). Readers of anything else use the
 * shard's `seq`, which tx_touch() takes.
 *
 * All functions: worker only; they block for page faults at most.
 */
#ifndef BULKHEAD_STORE_TX_H
#define BULKHEAD_STORE_TX_H

#include <string.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/store/shard.h"

/* Over this, a command that may stop early does so (tx_is_full). */
#define TX_UNDO_SOFT_BYTES (64ull << 20)
/* What the undo area keeps in memory after a big transaction; from there on it is looked whether an
 * image was saved already. */
#define TX_UNDO_KEEP_BYTES (1ull << 20)
/* Longest image saved without a call. */
#define TX_INLINE_MAX 64u
/* Longest image. */
#define TX_TOUCH_MAX (512ull << 20)

/* End of an undo record. `check` binds it to its place, so that a foot is not mistaken for
 * another. */
struct tx_foot {
	uint64_t address;
	uint32_t len;
	uint32_t check;
};
_Static_assert(sizeof(struct tx_foot) == 16, "part of the shared layout");
/* In `len`: so many bytes, this foot included, hold no record. A record always follows. */
#define TX_FOOT_IS_GAP 0x80000000u

static inline uint32_t tx_foot_check(uint64_t address, uint32_t len, uint64_t image_at)
{
	return (uint32_t)address ^ (uint32_t)(address >> 32) ^ len ^ (uint32_t)image_at ^
	       0x756e646fu;
}

static inline uint64_t tx_image_bytes(uint64_t len)
{
	return (len + 7) & ~7ull;
}

FAULT_FUNCTION void tx_begin(struct shard *sh);
/* The general forms of tx_touch() and tx_touch_quiet(), for callers that pass on a length. */
void tx_touch_any(struct shard *sh, const void *ptr, size_t len);
void tx_touch_quiet_any(struct shard *sh, const void *ptr, size_t len);

/* Keeps direct readers out of a partition, in all databases, until the transaction ends. Call it
 * before changing, moving or freeing any of its tables, entries or values. Idempotent. */
void tx_lock_partition(struct shard *sh, unsigned partition);
void tx_lock_all_partitions(struct shard *sh);

/* With BH_UNDO_CHECK, panics if the range belongs to a partition that is not locked. */
#ifdef BH_UNDO_CHECK
void tx_assert_locked(const struct shard *sh, const void *ptr, size_t len);
#else
#define tx_assert_locked(sh, ptr, len) ((void)0)
#endif

/* Appends a record for which there is room; not for direct use. */
static inline __attribute__((always_inline)) void tx_record(struct shard *sh, const void *ptr,
							    size_t len)
{
	struct tx *tx = &sh->tx;
	uint64_t at = tx->undo_len, end = at + tx_image_bytes(len) + sizeof(struct tx_foot);
	uint8_t *image = tx->undo + at;
	*(struct tx_foot *)(void *)(image + tx_image_bytes(len)) = (struct tx_foot){
		.address = (uintptr_t)ptr,
		.len = (uint32_t)len,
		.check = tx_foot_check((uintptr_t)ptr, (uint32_t)len, at),
	};
	memcpy(image, ptr, len);
	tx->undo_len = end;
	atomic_signal_fence(memory_order_seq_cst);
	atomic_store_explicit(&sh->page->undo_len, end, memory_order_relaxed);
	atomic_signal_fence(memory_order_seq_cst);
}

/* A short image in a transaction that is open and small: there is room, and it is not worth asking
 * whether it was saved before. */
static inline bool tx_is_quick(const struct tx *tx, size_t len)
{
	return len - 1 < TX_INLINE_MAX && __builtin_expect(tx->undo_len < tx->fast_len, 1);
}

/* Saves [ptr, ptr+len); len 1 … TX_TOUCH_MAX. Panics outside the arena and the page's header,
 * when no transaction is open; without room for the image it does as tx_out_of_room() says. */
static inline __attribute__((always_inline)) void tx_touch(struct shard *sh, const void *ptr,
							   size_t len)
{
	const struct tx *tx = &sh->tx;
	tx_assert_locked(sh, ptr, len);
	if (__builtin_constant_p(len) && (uintptr_t)ptr - tx->fast_base < tx->fast_span &&
	    tx_is_quick(tx, len))
		tx_record(sh, ptr, len);
	else
		tx_touch_any(sh, ptr, len);
}

/* The same for words that direct readers do not look at (link positions, counters): leaves seq
 * alone, and needs no partition's lock. */
static inline __attribute__((always_inline)) void tx_touch_quiet(struct shard *sh, const void *ptr,
								 size_t len)
{
	uintptr_t offset = (uintptr_t)ptr - (uintptr_t)sh->page;
	if (__builtin_constant_p(len) && offset >= offsetof(struct shardpage, hlc) &&
	    offset < SHARDPAGE_UNDO_OFFSET - TX_INLINE_MAX && tx_is_quick(&sh->tx, len))
		tx_record(sh, ptr, len);
	else
		tx_touch_quiet_any(sh, ptr, len);
}

/* Declares [ptr, ptr+len) dead: nothing in it means anything now, so stores into it need no
 * touch (spare capacity beyond a string's length). What made it dead must have been so when the
 * transaction began. Costs nothing, except in a build with BH_UNDO_CHECK. */
#ifdef BH_UNDO_CHECK
void tx_fresh(struct shard *sh, const void *ptr, size_t len);
#else
static inline void tx_fresh(struct shard *sh, const void *ptr, size_t len)
{
	(void)sh;
	(void)ptr;
	(void)len;
}
#endif

/* What a transaction may run out of. */
enum tx_shortage {
	TX_SHORT_OF_NOTHING,
	TX_SHORT_OF_UNDO,   /* the undo area cannot take the image of what is to be changed */
	TX_SHORT_OF_ARENA,  /* no address space for a new block */
	TX_SHORT_OF_LOG,    /* the log cannot be written, and its buffer is full */
	TX_SHORT_OF_FORMAT, /* an element is longer than a pack, or an effect, can hold */
	TX_SHORT_OF_MEMORY, /* node-memory; see memory_enforce() */
	TX_SHORT_OF_REPLY,  /* node-memory, for the reply of a removal */
};

/* Runs fn(arg) in the open transaction. If it runs out of something, it does not go on: what it
 * was, and the caller rolls back. No command is bounded so well by what it asks for beforehand that
 * its changes would fit for certain; this is what turns one that does not fit into an error instead
 * of a crash that costs the dataset. fn may commit, roll back and begin; it may
 * call tx_try() itself, whose caller then has to see to it that the transaction ends.
 *
 * fn is left by longjmp(): it must not hold what cannot be left behind. Private memory that it
 * holds is lost, so whoever takes much of it first asks whether the result will fit; tx.lost_bytes
 * adds it up, and a worker that has lost much gives way to a successor. */
enum tx_shortage tx_try(struct shard *sh, void (*fn)(void *arg), void *arg);
/* The transaction cannot go on: back to tx_try(), or, outside of it, a panic with the text. */
_Noreturn void tx_out_of_room(struct shard *sh, enum tx_shortage what, const char *text);

/* Is there room for the undo of a commit, at its worst, and for a reply? For who has to promise to
 * commit; all others commit inside of tx_try(). */
bool tx_can_end(const struct shard *sh);
/* Undo bytes that the open transaction may still take. */
uint64_t tx_undo_room(const struct shard *sh);
/* The running command's undo bytes are over the soft limit. */
bool tx_is_full(const struct shard *sh);
/* Returns freed blocks, so that of tx_commit() only its one store is left: a successor may then
 * commit just as well (tx_recover_commit()). Nothing may be touched or freed after it, unless it is
 * taken back. */
void tx_prepare(struct shard *sh);
/* Returns freed blocks, then makes everything permanent at once. */
void tx_commit(struct shard *sh);
/* Restores everything touched; the freed blocks stay allocated, the allocated ones are free. */
void tx_rollback(struct shard *sh);

/* A point of the open transaction that it can be taken back to. What is changed after it is saved
 * anew, even if it had been saved before. */
struct tx_savepoint {
	uint64_t undo_len;
	size_t freed_count, fresh_count, post_len, journal_len, ops_len;
};
struct tx_savepoint tx_save(struct shard *sh);
/* Undoes what has been done since; the transaction stays open. Savepoints taken since mean nothing
 * any more. */
void tx_rollback_to(struct shard *sh, const struct tx_savepoint *point);
/* Returns what a [tx] word was at the savepoint. Reads all undo records since. */
uint64_t tx_word_at(const struct shard *sh, const struct tx_savepoint *point, const void *word);
/* Takes tx_prepare() back, and what has been done since the savepoint, which came before it: the
 * transaction goes on. */
void tx_unprepare(struct shard *sh, const struct tx_savepoint *point);

enum tx_recovery {
	TX_RECOVERY_CLEAN,       /* nothing was open */
	TX_RECOVERY_ROLLED_BACK, /* something was, and is undone */
	TX_RECOVERY_CORRUPT,     /* the records make no sense: nothing restored, readers stopped */
};

/* Successor of a worker, after arena_attach() if the arena is kept: undoes what a dead
 * predecessor left open. Idempotent: may itself be killed at any instruction and run again. All
 * records are checked before the first is applied. With keep_arena the arena is usable
 * afterwards and unlocked; without (cold start) only words of the shardpage are restored, and
 * readers stay stopped. After CORRUPT the caller goes cold by tx_discard(). */
enum tx_recovery tx_recover(struct shard *sh, bool keep_arena);
/* Undoes the open transaction in an arena that may be corrupt, and leaves readers stopped. Once the
 * arena has been verified, tx_recover() opens it. */
enum tx_recovery tx_recover_unverified(struct shard *sh);
/* Like tx_recover() for a prepared transaction, if the others that take part in it have committed:
 * it is committed. After arena_attach(). */
void tx_recover_commit(struct shard *sh);
/* Cold start after corruption: forgets the undo records without applying them and stops readers.
 * The [tx] words of the page are then as the crash left them: the caller rebuilds them. */
void tx_discard(struct shard *sh);
/* What a [tx] word of the page will be after tx_recover(), or tx_discard() if it comes to that.
 * Changes nothing. Any process that has the page at its own address, while it has no worker. */
uint64_t tx_word_before(struct shardpage *page, const void *word);

/* Cold start: direct readers stay away between these two, whatever transactions run.
 * Both are idempotent. */
void tx_readers_stop(struct shard *sh);
void tx_readers_resume(struct shard *sh);

/* Next stamp: ms since 2024-01-01 (41) | logical (11) | actor (12), larger than every stamp
 * given out before. In a transaction; reads shard_steady_ms(). */
uint64_t tx_stamp(struct shard *sh);
/* The same, but it does not count as a change of the data, so no save becomes due. */
uint64_t tx_stamp_unchanged(struct shard *sh);
#define TX_STAMP_EPOCH_MS 1704067200000ull
enum { TX_STAMP_MS_SHIFT = 23 };

/* Wall clock at which the stamp was given out. */
static inline uint64_t tx_stamp_ms(uint64_t stamp)
{
	return (stamp >> TX_STAMP_MS_SHIFT) + TX_STAMP_EPOCH_MS;
}

/* Returns the smallest stamp of a wall-clock time. */
static inline uint64_t tx_stamp_at(uint64_t ms)
{
	return ms > TX_STAMP_EPOCH_MS ? (ms - TX_STAMP_EPOCH_MS) << TX_STAMP_MS_SHIFT : 0;
}

/* A stamp that was given out elsewhere, or earlier: the next one here is larger. In a
 * transaction. */
void tx_stamp_seen(struct shard *sh, uint64_t stamp);

/* The arena or [tx] words of the page were changed outside transactions on purpose (cold start):
 * accept them as the state to compare with. Does nothing except in a build with BH_UNDO_CHECK. */
void tx_check_reset(struct shard *sh);

/* Releases the handle's private memory. No transaction may be open. */
void tx_fini(struct shard *sh);

#endif
