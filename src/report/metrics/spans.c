#include <string.h>

#include "bulkhead/ipc/proxypage.h"

#include "report-local.h"

static uint64_t next[BH_PROXIES_MAX]; /* number of the first span that was not read yet */

static const struct span_ring *ring_of(const struct node *node, uint32_t slot)
{
	const struct proxypage *page = node->proxy_page[slot];

	return &page->spans;
}

void spans_open(const struct node *node)
{
	for (uint32_t i = 0; i < node->proxies; i++)
		next[i] = atomic_load(&ring_of(node, i)->count);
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

void spans_write(const struct node *node, struct buf *out)
{
	const size_t at = out->len;
	uint64_t lost = 0;

	buf_append(out, &lost, sizeof(lost));
	for (uint32_t i = 0; i < node->proxies; i++)
		lost += read_ring(ring_of(node, i), &next[i], out);
	memcpy(out->data + at, &lost, sizeof(lost));
}
