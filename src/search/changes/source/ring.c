/* An entry is a 32-bit length and the name, padded to 4 bytes. It never wraps: the length WRAP
 * sends the reader to the beginning. */
#include "source/source-local.h"

#include <sys/param.h>

#include "bulkhead/ipc/region.h"
#include "bulkhead/search/schema/arguments.h"

#define WRAP UINT32_MAX
/* Added to the length. */
#define DEADLINE_ONLY 0x80000000u
#define PARTITION 0x40000000u

_Static_assert(CHANGES_RING_BYTES <= PARTITION && BH_PARTITIONS <= UINT8_MAX + 1, "entries fit");

enum { FREE_BYTES = 64 << 10 }; /* the unit in which pages return to the kernel */

static uint32_t *entry_at(const struct name_ring *r, uint64_t position)
{
	return (void *)(shardpage_changes(r->page)->ring + position % CHANGES_RING_BYTES);
}

static uint64_t entry_bytes(uint64_t len)
{
	return sizeof(uint32_t) + (len + 3) / 4 * 4;
}

static uint64_t bytes_to_wrap(uint64_t position)
{
	return CHANGES_RING_BYTES - position % CHANGES_RING_BYTES;
}

struct arg name_ring_next(const struct name_ring *r, uint64_t *position)
{
	if (*entry_at(r, *position) == WRAP)
		*position += bytes_to_wrap(*position);
	const uint32_t *entry = entry_at(r, *position);
	const uint32_t len = *entry & ~(DEADLINE_ONLY | PARTITION);
	*position += entry_bytes(len);
	return (struct arg){ (const uint8_t *)(entry + 1), len };
}

static uint32_t head_at(const struct name_ring *r, uint64_t position)
{
	return *entry_at(r, *entry_at(r, position) == WRAP ? 0 : position);
}

bool name_ring_is_deadline_only(const struct name_ring *r, uint64_t position)
{
	return head_at(r, position) & DEADLINE_ONLY;
}

bool name_ring_is_partition(const struct name_ring *r, uint64_t position)
{
	return head_at(r, position) & PARTITION;
}

static uint64_t capacity(uint64_t bytes_max)
{
	return MIN(bytes_max, CHANGES_RING_BYTES - FREE_BYTES);
}

bool name_ring_is_half_full(const struct name_ring *r, uint64_t bytes_max)
{
	return r->page->search.tail - r->page->search.head > capacity(bytes_max) / 2;
}

static bool append(struct name_ring *r, struct arg name, uint32_t flags, uint64_t bytes_max)
{
	struct changes_words *words = &r->page->search;
	const uint64_t tail = words->tail, bytes = entry_bytes(name.len);
	const uint64_t at = bytes > bytes_to_wrap(tail) ? tail + bytes_to_wrap(tail) : tail;
	if (at + bytes - words->head > capacity(bytes_max))
		return false;
	*entry_at(r, tail) = WRAP;
	*entry_at(r, at) = name.len | flags;
	if (name.len > 0)
		memcpy(entry_at(r, at) + 1, name.ptr, name.len);
	atomic_store_explicit(&words->tail, at + bytes, memory_order_release);
	return true;
}

bool name_ring_push(struct name_ring *r, const struct key *k, bool is_deadline_only,
		    uint64_t bytes_max)
{
	const struct arg name = { k->ptr, k->len };
	const uint64_t tail = r->page->search.tail;
	uint64_t *queued = &r->queued[k->hash % CHANGES_VERSIONS], earlier = *queued - 1;
	if (*queued > r->sent && (is_deadline_only || !name_ring_is_deadline_only(r, earlier)) &&
	    word_equals(name_ring_next(r, &earlier), name))
		return true;
	if (!append(r, name, is_deadline_only ? DEADLINE_ONLY : 0, bytes_max))
		return false;
	*queued = tail + 1;
	return true;
}

bool name_ring_push_partition(struct name_ring *r, uint8_t partition, uint64_t bytes_max)
{
	return append(r, (struct arg){ &partition, 1 }, PARTITION, bytes_max);
}

/* It walks there, because the position comes from the search process. */
void name_ring_acknowledge(struct name_ring *r, uint64_t position)
{
	struct changes_words *words = &r->page->search;
	uint64_t head = words->head, unit = head / FREE_BYTES;
	for (uint64_t next = head; head < words->tail; head = next) {
		(void)name_ring_next(r, &next);
		if (next > position)
			break;
	}
	words->head = head;
	for (; unit < head / FREE_BYTES; unit++) {
		const uint64_t offset = unit * FREE_BYTES % CHANGES_RING_BYTES;
		(void)region_punch(r->page, SHARDPAGE_CHANGES_OFFSET + offset, FREE_BYTES);
	}
	r->sent = r->sent > head ? r->sent : head;
}

/* The next reader may have those names already, so they must not stand for later changes. */
void name_ring_rewind(struct name_ring *r)
{
	if (r->sent != r->page->search.head)
		memset(r->queued, 0, sizeof(r->queued));
	r->sent = r->page->search.head;
}

void name_ring_clear(struct name_ring *r)
{
	r->page->search.head = r->sent = r->page->search.tail;
	(void)region_punch(r->page, SHARDPAGE_CHANGES_OFFSET, CHANGES_RING_BYTES);
}
