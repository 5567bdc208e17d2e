/* A stack of reusable buffers. The replica owns them, so a mutator that leaves by longjmp() leaks
 * none.
 */
#include "object/object-local.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/base/scratch.h"
#include "replica-local.h"

struct buf *replica_buffer(struct replica *r)
{
	if (r->buffers_used == r->buffers_count) {
		r->buffers = mem_realloc(r->buffers, ++r->buffers_count * sizeof(*r->buffers));
		r->buffers[r->buffers_used] = mem_calloc(1, sizeof(struct buf));
	}
	struct buf *b = r->buffers[r->buffers_used++];
	b->len = 0;
	buf_reserve(b, 1);
	return b;
}

struct part_dump part_dump_make(struct replica *r)
{
	return (struct part_dump){ replica_buffer(r), replica_buffer(r), replica_buffer(r) };
}

unsigned replica_mark(const struct replica *r)
{
	return r->buffers_used;
}

void replica_release(struct replica *r, unsigned mark)
{
	while (r->buffers_used > mark) {
		struct buf *b = r->buffers[--r->buffers_used];
		buf_trim(b, SCRATCH_KEEP_BYTES);
	}
}

uint64_t replica_piece_bytes(const struct replica *r)
{
	return r->config.piece_bytes;
}
