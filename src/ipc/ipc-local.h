/* Shared by the sources of this directory. */
#ifndef BULKHEAD_IPC_IPC_LOCAL_H
#define BULKHEAD_IPC_IPC_LOCAL_H

#include <stdint.h>
#include <string.h>

#include "bulkhead/base/short.h"
#include "bulkhead/ipc/link_layout.h"

/* Copies `n` bytes that another process may be changing, and keeps the compiler from reading the
 * source a second time afterwards: what is validated is what is used. */
static inline void copy_once(void *dst, const void *shared, size_t n)
{
	memcpy(dst, shared, n);
	__asm__ volatile("" : : : "memory");
}

/* How the heads of requests and of replies begin, and all there is of a PAD. */
struct record_head {
	uint32_t bytes;
	uint16_t kind;
};
enum { RECORD_ALIGN = 16, PAD_BYTES_MIN = RECORD_ALIGN };
_Static_assert((int)REQUEST_ALIGN == (int)RECORD_ALIGN, "one rule for both");
_Static_assert((int)REPLY_ALIGN == (int)RECORD_ALIGN, "one rule for both");
_Static_assert((int)REQUEST_PAD == (int)REPLY_PAD, "one rule for both");

/* Copies the head of the record at *position, a struct of `head_bytes` that begins like the one
 * above, and steps over a PAD in front of it. RING_RECORD: *room is how much the record can have at
 * most, which is what is published and what is left before the ring's end, and enough for the head.
 *
 * The other process may have written anything. A PAD takes exactly what is left, so the loop turns
 * at most twice: behind a PAD offset 0 follows, and a PAD there takes the whole ring, behind which
 * nothing can be published. */
static inline enum ring_result ring_next(const uint8_t *ring, uint32_t size, uint64_t tail,
					 uint64_t *position, void *head, uint32_t head_bytes,
					 uint32_t *room)
{
	for (;;) {
		uint32_t offset = (uint32_t)*position & (size - 1);
		uint64_t published = tail - *position;
		struct record_head begin;

		if (published == 0)
			return RING_EMPTY;
		if (published > size || published % RECORD_ALIGN != 0)
			return RING_VIOLATION;
		*room = published < size - offset ? (uint32_t)published : size - offset;
		if (*room >= head_bytes) /* lengths that the compiler knows */
			copy_once(head, ring + offset, head_bytes);
		else
			copy_once(head, ring + offset, PAD_BYTES_MIN);
		memcpy(&begin, head, sizeof(begin));
		if (begin.kind != REQUEST_PAD || begin.bytes != size - offset ||
		    begin.bytes > *room)
			return *room >= head_bytes ? RING_RECORD : RING_VIOLATION;
		*position += begin.bytes;
	}
}

#endif
