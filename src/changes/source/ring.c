/* An entry is a 32-bit length and the name, padded to 4 bytes. It never wraps: the length WRAP
 * sends the reader to the beginning. */
#include "source/ring.h"

#include "bulkhead/ipc/region.h"
#include "bulkhead/schema/arguments.h"

#define WRAP UINT32_MAX
#define DEADLINE_ONLY 0x80000000u /* added to the length */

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
	const uint32_t len = *entry & ~DEADLINE_ONLY;
	*position += entry_bytes(len);
	return (struct arg){ (const uint8_t *)(entry + 1), len };
}

bool name_ring_is_deadline_only(const struct name_ring *r, uint64_t position)
{
	return *entry_at(r, *entry_at(r, position) == WRAP ? 0 : position) & DEADLINE_ONLY;
}

bool name_ring_push(struct name_ring *r, const struct key *k, bool is_deadline_only,
		    uint64_t bytes_max)
{
	struct changes_words *words = &r->page->search;
	uint64_t *queued = &r->queued[k->hash % CHANGES_VERSIONS], earlier = *queued - 1;
	if (*queued > r->sent && (is_deadline_only || !name_ring_is_deadline_only(r, earlier)) &&
	    word_equals(name_ring_next(r, &earlier), (struct arg){ k->ptr, k->len }))
		return true;
	const uint64_t tail = words->tail, bytes = entry_bytes(k->len);
	const uint64_t at = bytes > bytes_to_wrap(tail) ? tail + bytes_to_wrap(tail) : tail;
	const uint64_t used = at + bytes - words->head;
	if (used > bytes_max || used > CHANGES_RING_BYTES - FREE_BYTES)
		return false;
	*entry_at(r, tail) = WRAP;
	*entry_at(r, at) = k->len | (is_deadline_only ? DEADLINE_ONLY : 0);
	if (k->len > 0)
		memcpy(entry_at(r, at) + 1, k->ptr, k->len);
	*queued = tail + 1;
	atomic_store_explicit(&words->tail, at + bytes, memory_order_release);
	return true;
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

void name_ring_clear(struct name_ring *r)
{
	r->page->search.head = r->sent = r->page->search.tail;
	(void)region_punch(r->page, SHARDPAGE_CHANGES_OFFSET, CHANGES_RING_BYTES);
}
