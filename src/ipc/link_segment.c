#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/link_layout.h"

/* A fixed page size: the sizes are part of the layout, which must not depend on the kernel's
 * choice. Every page size in use divides 64 KiB. */
enum { LINK_PAGE_BYTES = 65536 };

enum {
	REST_TICKS = 10,
	REST_BYTES = 64 << 10, /* fewer since the last time are not worth it */
};

static uint64_t page_align(uint64_t bytes)
{
	return (bytes + LINK_PAGE_BYTES - 1) & ~(uint64_t)(LINK_PAGE_BYTES - 1);
}

bool link_sizes_valid(unsigned shards, uint32_t ring_bytes, uint64_t slab_bytes)
{
	return shards >= 1 && shards <= BH_SHARDS_MAX && ring_bytes >= LINK_RING_BYTES_MIN &&
	       ring_bytes <= LINK_RING_BYTES_MAX && (ring_bytes & (ring_bytes - 1)) == 0 &&
	       slab_bytes <= LINK_SLAB_BYTES_MAX && slab_bytes % LINK_PAGE_BYTES == 0;
}

bool reply_ring_bytes_valid(uint32_t ring_bytes)
{
	return ring_bytes >= LINK_RING_BYTES_MIN &&
	       ring_bytes <= reply_ring_bytes_for(LINK_RING_BYTES_MAX) &&
	       (ring_bytes & (ring_bytes - 1)) == 0;
}

static uint64_t slab_offset(unsigned shards, uint32_t ring_bytes)
{
	return page_align(LINK_RINGS_OFFSET + (uint64_t)shards * ring_bytes);
}

uint64_t request_segment_bytes(unsigned shards, uint32_t ring_bytes, uint64_t slab_bytes)
{
	BH_ASSERT(link_sizes_valid(shards, ring_bytes, slab_bytes));
	return slab_offset(shards, ring_bytes) + slab_bytes;
}

uint64_t reply_segment_bytes(uint32_t ring_bytes)
{
	BH_ASSERT(reply_ring_bytes_valid(ring_bytes));
	return page_align(LINK_RINGS_OFFSET +
			  (uint64_t)BH_PROXIES_MAX * BH_RING_GENERATIONS * ring_bytes);
}

void request_segment_init(struct request_segment *seg, uint32_t slot, uint64_t generation,
			  unsigned shards, uint32_t ring_bytes, uint64_t slab_bytes)
{
	BH_ASSERT(slot < BH_PROXIES_MAX);
	BH_ASSERT(link_sizes_valid(shards, ring_bytes, slab_bytes));
	seg->abi = BH_ABI;
	seg->slot = slot;
	seg->generation = generation;
	seg->shards = shards;
	seg->ring_bytes = ring_bytes;
	seg->slab_offset = slab_offset(shards, ring_bytes);
	seg->slab_bytes = slab_bytes;
	for (unsigned s = 0; s < BH_SHARDS_MAX; s++) {
		atomic_store_explicit(&seg->ring[s].tail, 0, memory_order_relaxed);
		atomic_store_explicit(&seg->ring[s].reply_head, 0, memory_order_relaxed);
	}
	atomic_thread_fence(memory_order_release);
	seg->magic = REQUEST_SEGMENT_MAGIC;
}

void reply_segment_init(struct reply_segment *seg, uint32_t shard, uint32_t ring_bytes)
{
	BH_ASSERT(shard < BH_SHARDS_MAX);
	BH_ASSERT(reply_ring_bytes_valid(ring_bytes));
	seg->abi = BH_ABI;
	seg->shard = shard;
	seg->ring_bytes = ring_bytes;
	for (unsigned p = 0; p < BH_PROXIES_MAX; p++) {
		for (unsigned g = 0; g < BH_RING_GENERATIONS; g++) {
			atomic_store_explicit(&seg->ring[p][g].tail, 0, memory_order_relaxed);
			atomic_store_explicit(&seg->ring[p][g].consumed, 0, memory_order_relaxed);
			atomic_store_explicit(&seg->ring[p][g].generation, 0, memory_order_relaxed);
		}
	}
	atomic_thread_fence(memory_order_release);
	seg->magic = REPLY_SEGMENT_MAGIC;
}

bool ring_rest_tick(struct ring_rest *rest, uint64_t tail, bool is_empty)
{
	if (tail != rest->tail || !is_empty) {
		rest->tail = tail;
		rest->ticks = 0;
		return false;
	}
	if (++rest->ticks < REST_TICKS || tail - rest->trimmed < REST_BYTES)
		return false;
	rest->trimmed = tail;
	return true;
}
