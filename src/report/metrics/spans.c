#include "metrics/spans.h"

#include <string.h>

#include "bulkhead/ipc/proxypage.h"

static uint64_t next[BH_PROXIES_MAX]; /* number of the first span that was not read yet */

static const struct span_ring *ring_of(const struct supervisor *sup, uint32_t slot)
{
	const struct proxypage *page = sup->node.proxy_page[slot];

	return &page->spans;
}

void spans_open(const struct supervisor *sup)
{
	for (uint32_t i = 0; i < sup->node.proxies; i++)
		next[i] = atomic_load(&ring_of(sup, i)->count);
}

/* Returns how many were overwritten. Whatever the proxy claims, at most one ring is copied. */
static uint64_t read_ring(const struct span_ring *ring, uint64_t *from, struct buf *out)
{
	const uint64_t end = atomic_load_explicit(&ring->count, memory_order_acquire);
	const uint64_t count = end > *from ? end - *from : 0;
	uint64_t lost = count;

	for (uint64_t n = end - (count < SPAN_RING_SLOTS ? count : SPAN_RING_SLOTS); n < end; n++) {
		const struct command_span span = ring->slot[n % SPAN_RING_SLOTS];

		if (n >= span_ring_oldest(ring)) {
			buf_append(out, &span, sizeof(span));
			lost--;
		}
	}
	*from = end;
	return lost;
}

void spans_write(const struct supervisor *sup, struct buf *out)
{
	const size_t at = out->len;
	uint64_t lost = 0;

	buf_append(out, &lost, sizeof(lost));
	for (uint32_t i = 0; i < sup->node.proxies; i++)
		lost += read_ring(ring_of(sup, i), &next[i], out);
	memcpy(out->data + at, &lost, sizeof(lost));
}
