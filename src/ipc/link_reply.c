/* Replies: the parts of link_reply.h that are not inline. reply_ring_begin() and reply_ring_write()
 * run in the worker, the reader in proxies. A proxy is the less trusted of the two, but it survives
 * a worker that has gone wrong: it validates what it reads as strictly as the worker does.
 */

#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/link_reply.h"
#include "bulkhead/ipc/region.h"
#include "ipc-local.h"

static uint64_t ring_offset(uint32_t ring_bytes, unsigned slot, unsigned index)
{
	return LINK_RINGS_OFFSET + (uint64_t)(slot * BH_RING_GENERATIONS + index) * ring_bytes;
}

/* ---- writer ---- */

/* The proxy takes positions for its own only after it has acquired its generation. */
void reply_ring_begin(struct reply_segment *seg, unsigned slot, uint64_t generation)
{
	struct reply_ring *ring = &seg->ring[slot][generation % BH_RING_GENERATIONS];

	BH_ASSERT(slot < BH_PROXIES_MAX && generation != 0);
	atomic_store_explicit(&ring->tail, 0, memory_order_relaxed);
	atomic_store_explicit(&ring->consumed, 0, memory_order_relaxed);
	atomic_store_explicit(&ring->backlog, 0, memory_order_relaxed);
	atomic_store_explicit(&ring->generation, generation, memory_order_release);
}

uint64_t reply_ring_write(struct reply_segment *seg, unsigned slot, unsigned index, uint64_t tail,
			  const struct reply_head *head, const void *payload)
{
	uint32_t size = seg->ring_bytes;
	uint8_t *ring = (uint8_t *)seg + ring_offset(size, slot, index);
	uint32_t bytes = reply_record_bytes(head->len);
	uint32_t offset = (uint32_t)tail & (size - 1);
	struct reply_head *record = (struct reply_head *)(void *)(ring + offset);

	BH_ASSERT(head->len <= reply_inline_max(size));
	if (bytes > size - offset) {
		record->bytes = size - offset;
		record->kind = REPLY_PAD;
		record->flags = 0;
		tail += size - offset;
		record = (struct reply_head *)(void *)ring;
	}
	/* Field by field, as it has just been stored: a wider load would wait for those stores. */
	*record = (struct reply_head){ bytes,       head->kind, head->flags,
				       head->token, head->len,  head->usec };
	short_copy((uint8_t *)(record + 1), payload, head->len);
	return tail + bytes;
}

void reply_ring_flag(struct reply_segment *seg, unsigned slot, unsigned index, uint64_t from,
		     uint64_t to, uint16_t flags)
{
	uint32_t size = seg->ring_bytes;
	uint8_t *ring = (uint8_t *)seg + ring_offset(size, slot, index);

	while (from != to) {
		struct reply_head *record =
			(struct reply_head *)(void *)(ring + ((uint32_t)from & (size - 1)));

		BH_ASSERT(record->bytes > 0 && record->bytes <= to - from);
		if (record->kind != REPLY_PAD)
			record->flags |= flags;
		from += record->bytes;
	}
}

bool reply_is_lent(const struct request_ring *ring, uint64_t ring_end)
{
	for (unsigned i = 0; i < LINK_LOANS; i++) {
		if (atomic_load_explicit(&ring->loan[i], memory_order_relaxed) == ring_end)
			return true;
	}
	return false;
}

void reply_ring_trim(struct reply_segment *seg, unsigned slot, unsigned index)
{
	(void)region_punch(seg, ring_offset(seg->ring_bytes, slot, index), seg->ring_bytes);
}

/* ---- reader ---- */

int reply_loan_begin(struct request_segment *own, unsigned shard, uint64_t ring_end)
{
	struct request_ring *ring = &own->ring[shard];

	BH_ASSERT(ring_end != 0);
	for (int i = 0; i < LINK_LOANS; i++) {
		if (atomic_load_explicit(&ring->loan[i], memory_order_relaxed) == 0) {
			atomic_store_explicit(&ring->loan[i], ring_end, memory_order_release);
			return i;
		}
	}
	return -1;
}

void reply_loan_end(struct request_segment *own, unsigned shard, int number)
{
	struct request_ring *ring = &own->ring[shard];
	uint64_t ended = atomic_load_explicit(&ring->loans_ended, memory_order_relaxed);

	BH_ASSERT(number >= 0 && number < LINK_LOANS);
	atomic_store_explicit(&ring->loan[number], 0, memory_order_release);
	atomic_store_explicit(&ring->loans_ended, ended + 1, memory_order_release);
}

bool reply_reader_init(struct reply_reader *r, const struct reply_segment *seg, uint64_t bytes,
		       uint32_t shard, unsigned slot, uint64_t generation)
{
	struct reply_segment header;
	unsigned index = generation % BH_RING_GENERATIONS;

	BH_ASSERT(slot < BH_PROXIES_MAX && generation != 0);
	if (bytes < LINK_RINGS_OFFSET)
		return false;
	copy_once(&header, seg, offsetof(struct reply_segment, ring));
	if (header.magic != REPLY_SEGMENT_MAGIC || header.abi != BH_ABI || header.shard != shard ||
	    !reply_ring_bytes_valid(header.ring_bytes) ||
	    reply_segment_bytes(header.ring_bytes) != bytes)
		return false;
	*r = (struct reply_reader){
		.ring = &seg->ring[slot][index],
		.bytes = (const uint8_t *)seg + ring_offset(header.ring_bytes, slot, index),
		.generation = generation,
		.size = header.ring_bytes,
	};
	return true;
}

static bool head_valid(const struct reply_head *head, uint32_t room)
{
	if (head->kind < REPLY_INLINE || head->kind > REPLY__LAST ||
	    (head->flags & ~REPLY_FLAGS_ALL) != 0)
		return false;
	if (head->len > room - sizeof(*head) || reply_record_bytes(head->len) != head->bytes ||
	    head->bytes > room)
		return false;
	if (head->kind == REPLY_BLOB || head->kind == REPLY_MESSAGE_BLOB)
		return head->len == sizeof(struct reply_blob);
	return head->kind != REPLY_MESSAGE || head->len >= sizeof(struct message_head);
}

enum ring_result reply_ring_next(const struct reply_reader *r, uint64_t tail, uint64_t *position,
				 struct reply_head *out, const uint8_t **payload)
{
	uint32_t room;
	enum ring_result found =
		ring_next(r->bytes, r->size, tail, position, out, sizeof(*out), &room);

	if (found != RING_RECORD)
		return found;
	*payload = r->bytes + ((uint32_t)*position & (r->size - 1)) + sizeof(*out);
	return head_valid(out, room) ? RING_RECORD : RING_VIOLATION;
}
