/* The dataset's memory: one sparse segment per shard at a fixed address, so that plain C pointers
 * in it hold in every process and every generation. The allocator's whole state lies inside it and
 * changes only through tx_touch(). This layer is the only code that knows about pages.
 *
 *   chunk = 64 KiB. Blocks up to a sixth of it come from chunks of one size class (a bit per
 *   block); larger ones are runs of chunks of which only the pages really used are ever resident.
 *   Freed runs go back to the kernel in batches, outside transactions.
 */
#ifndef BULKHEAD_STORE_ARENA_H
#define BULKHEAD_STORE_ARENA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/store/shard.h"

/* The shard in whose arena `p` lies; BH_SHARDS_MAX or more: in none. */
static inline uint64_t arena_shard_of(const void *p)
{
	return ((uintptr_t)p - BH_ARENA_BASE) / BH_ARENA_STRIDE;
}

#define ARENA_MAGIC 0x616e657261484275ull
#define ARENA_CHUNK_BYTES 65536u
#define ARENA_SMALL_MAX 10920u
#define ARENA_BLOCK_MAX (1ull << 33)
/* Limits of a segment's size; a multiple of the chunk. Only what is stored takes memory, but
 * every block over ARENA_SMALL_MAX takes whole chunks of address space: give many times what
 * shall be stored. */
#define ARENA_BYTES_MIN (1ull << 20)
#define ARENA_BYTES_MAX BH_ARENA_STRIDE

struct keyspace_root;

/* First words of the segment; the rest is private to the allocator. Direct readers use magic,
 * brk, root. */
struct arena {
	uint64_t magic; /* stored last by arena_format() */
	uint64_t layout_hash;
	uint64_t bytes;       /* size of the segment */
	_Atomic uint64_t brk; /* offset above which nothing was ever stored; only grows, not [tx] */
	struct keyspace_root *root; /* [tx] set once by keyspace_format() */
};
_Static_assert(sizeof(struct arena) <= 64, "one cache line, which the writer hardly ever writes");

/* Fingerprint of everything that shapes the arena's bytes in this build. */
uint64_t arena_layout_hash(void);
/* Writes a fresh arena over zeroed memory of `bytes` at the shard's fixed address; sh->arena is
 * set. Not in a transaction, and no undo may be pending: the caller stops readers around it. */
void arena_format(struct shard *sh, void *memory, uint64_t bytes);
/* Uses what a predecessor left; tx_recover() has to follow. False if magic, size or layout
 * differ: cold start. */
bool arena_attach(struct shard *sh, void *memory, uint64_t bytes);

/* Asked before a request runs, so that arena_alloc() inside it cannot fail: can all of it surely
 * be had? What counts is address space, and a block over ARENA_SMALL_MAX takes whole chunks of it.
 *
 * arena_has_room(): blocks up to ARENA_SMALL_MAX count with arena_rounded(), larger ones with their
 * whole chunks; who does not know the sizes asks one of the others.
 * arena_has_room_for_blocks(): up to `pieces` blocks of any sizes, `bytes` in total.
 * arena_has_room_for_block(): one block. */
bool arena_has_room(const struct shard *sh, uint64_t bytes);
bool arena_has_room_for_blocks(const struct shard *sh, uint64_t bytes, uint64_t pieces);
bool arena_has_room_for_block(const struct shard *sh, uint64_t bytes);
/* Changes the bytes that values own but will allocate only when they are written. In a
 * transaction. */
void arena_count_unwritten(struct shard *sh, int64_t bytes);
uint64_t arena_unwritten_bytes(const struct shard *sh);
/* 8-byte aligned block of at least `bytes` (1 … ARENA_BLOCK_MAX), contents undefined. In a
 * transaction. Panics when the address space is exhausted. */
void *arena_alloc(struct shard *sh, size_t bytes);
/* Frees at the end of the open transaction; the contents stay until then. NULL is allowed. */
void arena_free(struct shard *sh, void *block);
/* Bytes the caller may use in a block. */
size_t arena_usable(const struct shard *sh, const void *block);
/* What arena_alloc(bytes) would make usable. */
size_t arena_rounded(size_t bytes);
/* True if the block now holds `bytes` where it is: it fits and wastes at most half, or it is
 * large and could grow into free memory behind it. The grown part's contents are undefined and
 * need no touch. False: unchanged, the caller moves it. In a transaction. */
bool arena_resize_inplace(struct shard *sh, void *block, size_t bytes);

/* Background work in own bounded steps, outside any transaction: gives freed chunks back to the
 * kernel and keeps a reserve of pre-faulted free pages so that requests do not fault. One call
 * takes well under a millisecond. Returns true if there is more to do now. */
bool arena_maintain(struct shard *sh);
/* The same without filling the reserve. */
bool arena_give_back(struct shard *sh);
/* Returns one free chunk beyond the reserve to the kernel; false if there is none. Between
 * transactions. */
bool arena_release_one(struct shard *sh);
/* So much time has passed; outside any transaction. Of an arena that has needed no more memory for
 * a while, arena_maintain() gives more back. */
void arena_tick(struct shard *sh, unsigned elapsed_ms);
/* Should arena_maintain() be called even though requests wait? Half of the reserve is gone. */
bool arena_reserve_is_low(const struct shard *sh);
/* Would arena_maintain() take memory? */
bool arena_reserve_is_short(const struct shard *sh);
/* One step of giving all free memory back, the reserve too (MEMORY PURGE). Like arena_maintain(),
 * outside any transaction. Returns true if there is more to give. */
bool arena_trim(struct shard *sh);

uint64_t arena_used_bytes(const struct shard *sh); /* in blocks, as arena_rounded() counts them */
uint64_t arena_overhead_bytes(
	const struct shard *sh); /* allocator's own tables and unused parts of chunks */
/* Memory that blocks have or could have without taking more from the machine: the used ones, unused
 * parts of their chunks, free pages. Reads a byte per chunk: some 20 us for a dataset of 10 GiB. */
uint64_t arena_held_bytes(const struct shard *sh);
/* What the segment takes of the machine's memory, tables included; never too little, but pages of
 * a big block that were never written count as well. */
uint64_t arena_resident_bytes(const struct shard *sh);

/* Returns true if every page of these whole chunks, which lie below brk, counts in that figure. */
bool arena_is_resident(const struct shard *sh, uint64_t offset, uint64_t bytes);

/* Returns the bytes in free blocks of partly used chunks, which only their size class can use. */
uint64_t arena_fragmented_bytes(const struct shard *sh);
/* Returns the bytes at the ends of chunks that are too short for a block of their class. */
uint64_t arena_slack_bytes(const struct shard *sh);
/* Returns true if the block's chunk is worth draining: it is sparse or, with `is_thorough`, not
 * full. The next block of that size then comes from another chunk that is in use already. */
bool arena_should_move(const struct shard *sh, const void *block, bool is_thorough);

/* Is `ptr` the start of a live block? For validation walks; slow. */
bool arena_is_block(const struct shard *sh, const void *ptr);
/* Returns arena_usable() if it is, and otherwise 0. */
uint64_t arena_block_bytes(const struct shard *sh, const void *ptr);
/* May a direct reader load [ptr, ptr+len)? True if all of it lies in memory that now belongs to
 * chunks with blocks, so the load cannot fault a page in. Any process that maps `bytes` of the
 * arena; trusts nothing in it; the answer is good only if the read turns out valid. */
bool arena_may_read(const struct arena *arena, uint64_t bytes, const void *ptr, uint64_t len);
/* Checks every table of the allocator and counts live blocks and bytes. False with a reason
 * (static text) if something contradicts. */
bool arena_verify(const struct shard *sh, uint64_t *ret_blocks, uint64_t *ret_bytes,
		  const char **ret_why);

#endif
