#include "bulkhead/base/scratch.h"

#include <stdbool.h>

#include "bulkhead/base/mem.h"

static struct scratch *long_ones;
static struct scratch_buf *buffers;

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

void scratch_buf_init(struct scratch_buf *s)
{
	buf_reserve(&s->buf, 1);
	s->next = buffers;
	buffers = s;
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
	for (struct scratch_buf *s = buffers; s != NULL; s = s->next)
		scratch_shrink(scratch_buffer(s), SCRATCH_KEEP_BYTES);
	while (long_ones) {
		struct scratch *s = long_ones;
		long_ones = s->next;
		mem_free(s->at);
		*s = (struct scratch){ 0 };
	}
}
