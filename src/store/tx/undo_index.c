/* Finds and drops needless undo records. Worker only; the model is tests/model/undo.pml.
 *
 * The first image of a range is its state at the savepoint, so later ones are needless. The first
 * images of the allocator's tables tell which blocks were free then, and images of those blocks are
 * needless too.
 *
 * The other records slide down in place. Readers go from right to left, and skip a gap:
 *
 *   kept records | gap …………………………… gap's foot | record | records to come      ← undo_len
 *
 * The record is copied to the start of the gap, where nobody looks. Then a single store turns a
 * foot behind the original into that of a gap which begins behind the copy. A record that does not
 * fit into the gap stays where it is, and so does that short gap.
 *
 * Invariant: after every store, the reachable records roll the transaction back exactly.
 */
#include "tx/undo_index.h"

#include "arena/arena-local.h"
#include "tx/tx-local.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/store/memory.h"

enum { WORD = 8 };
_Static_assert(SHARDPAGE_UNDO_BYTES < TX_FOOT_IS_GAP, "a gap's length fits its foot");

static struct tx_foot *foot_before(const struct shard *sh, uint64_t end)
{
	return (struct tx_foot *)(void *)(sh->tx.undo + end) - 1;
}

static uint64_t record_bytes(const struct tx_foot *foot)
{
	return tx_image_bytes(foot->len) + sizeof(*foot);
}

/* Returns the end of the previous record. Unlike a successor, this process trusts them. */
static uint64_t previous(const struct shard *sh, uint64_t end)
{
	end -= record_bytes(foot_before(sh, end));
	const uint32_t len = end > 0 ? foot_before(sh, end)->len : 0;
	return len & TX_FOOT_IS_GAP ? end - (len - TX_FOOT_IS_GAP) : end;
}

static uint32_t *slot_of(const struct undo_index *index, uint64_t address, uint32_t len)
{
	const uint64_t hash = (address ^ (uint64_t)len << 40) * 0x9e3779b97f4a7c15ull;
	for (uint64_t i = hash >> (64 - index->slot_bits);; i++) {
		uint32_t *slot = &index->slots[i & ((1ull << index->slot_bits) - 1)];
		if (*slot == 0)
			return slot;
		const struct tx_foot *foot = foot_before(index->sh, (uint64_t)*slot * WORD);
		if (foot->address == address && foot->len == len)
			return slot;
	}
}

/* Returns the contents at the savepoint of a range that is always saved as a whole. */
static const void *old_contents(const struct undo_index *index, const void *ptr, uint32_t len)
{
	const uint64_t end = (uint64_t)*slot_of(index, (uintptr_t)ptr, len) * WORD;
	return end != 0 ? (uint8_t *)foot_before(index->sh, end) - tx_image_bytes(len) : ptr;
}

static bool is_new_chunk(const struct undo_index *index, uint64_t chunk)
{
	return index->new_chunks[chunk / 8] >> chunk % 8 & 1;
}

/* An old large block stays allocated until the commit. So one whose first chunk was something
 * else is new. */
static void note_large_block(struct undo_index *index, const struct tx_foot *foot)
{
	_Static_assert(offsetof(struct chunk, kind) == 0, "the first byte of the image");
	struct arena_heap *h = heap_of(index->sh);
	const uint64_t offset = foot->address - (uintptr_t)chunk_at(h, 0);
	const uint64_t first = offset / sizeof(struct chunk);
	if (first >= index->chunk_count || offset % sizeof(struct chunk) != 0)
		return;
	const struct chunk *c = chunk_at(h, (uint32_t)first);
	if (c->kind != CHUNK_LARGE || is_new_chunk(index, first) ||
	    *(const uint8_t *)old_contents(index, c, foot->len) == CHUNK_LARGE)
		return;
	for (uint64_t i = first; i < first + c->run; i++)
		index->new_chunks[i / 8] |= (uint8_t)(1u << i % 8);
}

bool undo_index_init(struct undo_index *index, struct shard *sh, uint64_t from)
{
	const uint32_t chunks = heap_of(sh)->hot.end;
	uint64_t count = 0;
	for (uint64_t end = sh->tx.undo_len; end > from; end = previous(sh, end))
		count++;
	const unsigned bits = 64 - (unsigned)__builtin_clzll(count + count / 2 + 1);
	if (!memory_allows_heap(sh, ((1ull << bits) + count) * sizeof(uint32_t) + chunks / 8))
		return false;
	*index = (struct undo_index){ .sh = sh,
				      .from = from,
				      .slots = mem_calloc(1ull << bits, sizeof(uint32_t)),
				      .slot_bits = bits,
				      .new_chunks = mem_calloc(chunks / 8 + 1, 1),
				      .chunk_count = chunks };
	for (uint64_t end = sh->tx.undo_len; end > from; end = previous(sh, end)) {
		const struct tx_foot *foot = foot_before(sh, end);
		*slot_of(index, foot->address, foot->len) = (uint32_t)(end / WORD);
	}
	for (uint64_t end = sh->tx.undo_len; end > from; end = previous(sh, end))
		note_large_block(index, foot_before(sh, end));
	return true;
}

bool undo_index_is_new(const struct undo_index *index, const void *address)
{
	struct arena_heap *h = heap_of(index->sh);
	const uint32_t chunk = chunk_of(h, address);
	if (chunk >= index->chunk_count)
		return false;
	const struct chunk *c = chunk_at(h, chunk);
	if (c->kind != CHUNK_SMALL)
		return is_new_chunk(index, chunk);
	const uint64_t block =
		(uintptr_t)address % ARENA_CHUNK_BYTES * arena_class[c->class].inverse >> 32;
	const uint64_t *bits = old_contents(index, bitmap_of(h, chunk) + block / 64, WORD);
	return !(*bits >> block % 64 & 1);
}

static bool is_needed(const struct undo_index *index, uint64_t end)
{
	const struct tx_foot *foot = foot_before(index->sh, end);
	if (undo_index_is_new(index, (const void *)(uintptr_t)foot->address))
		return false;
	const uint32_t first = *slot_of(index, foot->address, foot->len);
	return first == end / WORD || first == 0; /* 0: it is newer than the index */
}

static void make_gap(const struct shard *sh, uint64_t begin, uint64_t end)
{
	_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "len, then check");
	const uint32_t len = (uint32_t)(end - begin) | TX_FOOT_IS_GAP;
	const uint64_t word = (uint64_t)tx_foot_check(0, len, begin) << 32 | len;
	atomic_signal_fence(memory_order_seq_cst);
	__atomic_store_n((uint64_t *)(void *)(sh->tx.undo + end - WORD), word, __ATOMIC_RELAXED);
	atomic_signal_fence(memory_order_seq_cst);
}

/* Moves the record before `end` down to `kept`, if it fits there. Returns its end. */
static uint64_t slide(const struct shard *sh, uint64_t kept, uint64_t end)
{
	struct tx_foot foot = *foot_before(sh, end);
	const uint64_t bytes = record_bytes(&foot), begin = end - bytes;
	if (begin > kept)
		make_gap(sh, kept, begin);
	if (begin - kept < bytes + sizeof(foot))
		return end;
	memcpy(sh->tx.undo + kept, sh->tx.undo + begin, foot.len);
	foot.check = tx_foot_check(foot.address, foot.len, kept);
	*foot_before(sh, kept + bytes) = foot;
	return kept + bytes;
}

void undo_index_compact(struct undo_index *index)
{
	struct shard *sh = index->sh;
	struct buf needed = { 0 };
	uint64_t kept = index->from;
	for (uint64_t end = sh->tx.undo_len; end > index->from; end = previous(sh, end)) {
		if (is_needed(index, end))
			buf_append(&needed, &(uint32_t){ (uint32_t)end }, sizeof(uint32_t));
	}
	mem_free(index->slots);
	mem_free(index->new_chunks);
	const uint32_t *ends = (const void *)needed.data;
	for (size_t i = needed.len / sizeof(*ends); i-- > 0;)
		kept = slide(sh, kept, ends[i]);
	buf_free(&needed);
	tx_cut_undo(sh, kept);
}
