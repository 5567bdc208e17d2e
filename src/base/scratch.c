#include "bulkhead/base/scratch.h"

#include <stdbool.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"

static struct scratch *long_ones;

void scratch_grow(struct scratch *s, size_t bytes)
{
	bool is_listed = s->bytes > SCRATCH_KEEP_BYTES;
	mem_free(s->at);
	s->bytes = bytes + bytes / 2;
	s->at = mem_alloc(s->bytes);
	if (is_listed || s->bytes <= SCRATCH_KEEP_BYTES)
		return;
	s->next = long_ones;
	long_ones = s;
}

void scratch_shrink(struct buf *b, size_t keep_bytes)
{
	if (b->cap <= keep_bytes || b->len > b->cap / 4)
		return;
	b->cap = b->len > keep_bytes ? b->len : keep_bytes;
	b->data = mem_realloc(b->data, b->cap);
}

void scratch_trim(void)
{
	while (long_ones) {
		struct scratch *s = long_ones;
		long_ones = s->next;
		mem_free(s->at);
		*s = (struct scratch){ 0 };
	}
}
