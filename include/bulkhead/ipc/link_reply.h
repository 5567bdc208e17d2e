/* Replies through a link: the worker writes, the proxy reads.
 *
 *   worker                                              proxy
 *     acquire reply_head            <-pairs->             release reply_head, after copying out
 *     write PAD, head, payload                            acquire tail
 *     commit; release tail          <-pairs->             validate, copy out
 *
 * A long reply is a blob in the arena. The proxy may borrow it: then the worker keeps it although
 * reply_head has passed its record, until the proxy gives it back or is dead. A loan is named by
 * the end of its record, a position, so that it means the same to a successor of the worker.
 *
 *   worker                                              proxy
 *                                                       store loan (release)
 *     acquire reply_head, look at loans <-pairs->         release reply_head
 *     acquire loans_ended, look again   <-pairs->         loan = 0; release loans_ended + 1
 *
 * The worker writes behind the committed tail inside a transaction and publishes after the commit
 * (and, with appendfsync always, after the sync). If it dies before, its successor publishes
 * exactly the committed part; what lies behind was never seen and is overwritten.
 */
#ifndef BULKHEAD_IPC_LINK_REPLY_H
#define BULKHEAD_IPC_LINK_REPLY_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/fault.h"
#include "bulkhead/ipc/link_layout.h"

/* ---- producing (worker) ---- */

/* Bytes of a record with `len` bytes of payload. */
static inline uint32_t reply_record_bytes(uint32_t len)
{
	return ((uint32_t)sizeof(struct reply_head) + len + REPLY_ALIGN - 1) &
	       ~(uint32_t)(REPLY_ALIGN - 1);
}

/* Largest payload that may go inline; longer replies become blobs. */
static inline uint32_t reply_inline_max(uint32_t ring_bytes)
{
	return ring_bytes / 8 - (uint32_t)sizeof(struct reply_head);
}

/* Makes ring [slot][generation % BH_RING_GENERATIONS] serve a new proxy generation: both positions
 * 0, then the acknowledgement. Only when nothing of the ring's previous generation is left. */
void reply_ring_begin(struct reply_segment *seg, unsigned slot, uint64_t generation);

/* How far the proxy has copied replies out. Another process wrote it: reply_head_valid() judges
 * it. */
static inline uint64_t reply_head_load(const struct request_ring *ring)
{
	return atomic_load_explicit(&ring->reply_head, memory_order_acquire);
}

/* How many loans the proxy has ended: as long as this and reply_head stay, no blob becomes free. */
static inline uint64_t reply_loans_ended(const struct request_ring *ring)
{
	return atomic_load_explicit(&ring->loans_ended, memory_order_acquire);
}

/* Whether the proxy still reads the blob whose record ends at `ring_end`, which reply_head has
 * passed. */
bool reply_is_lent(const struct request_ring *ring, uint64_t ring_end);

/* False if no honest proxy can have stored this: the link is to be dropped. */
static inline bool reply_head_valid(const struct reply_segment *seg, uint64_t tail,
				    uint64_t reply_head)
{
	return tail - reply_head <= seg->ring_bytes;
}

/* Free bytes of a reply ring whose committed tail is `tail`; 0 if reply_head is not valid. */
static inline uint64_t reply_ring_room(const struct reply_segment *seg, uint64_t tail,
				       uint64_t reply_head)
{
	return reply_head_valid(seg, tail, reply_head) ? seg->ring_bytes - (tail - reply_head) : 0;
}

/* Writes one record behind `tail` and returns the new tail; head->bytes is computed, head->len is
 * at most reply_inline_max(). The caller made sure of room for twice reply_record_bytes(len): the
 * record and a PAD shorter than it. Nothing is visible before reply_ring_publish(). */
uint64_t reply_ring_write(struct reply_segment *seg, unsigned slot, unsigned index, uint64_t tail,
			  const struct reply_head *head, const void *payload);

/* Adds flags to the records between two positions, which no tail shows yet. Worker. */
void reply_ring_flag(struct reply_segment *seg, unsigned slot, unsigned index, uint64_t from,
		     uint64_t to, uint16_t flags);

/* After commit: the replies before `tail` are the proxy's. Ring its doorbell after the batch. */
static inline void reply_ring_publish(struct reply_segment *seg, unsigned slot, unsigned index,
				      uint64_t tail)
{
	atomic_store_explicit(&seg->ring[slot][index].tail, tail, memory_order_release);
	FAULT_POINT("reply.published");
}

/* After commit: request bytes before `position` will not be read again, not by a successor
 * either. */
static inline void reply_ring_consume(struct reply_segment *seg, unsigned slot, unsigned index,
				      uint64_t position)
{
	atomic_store_explicit(&seg->ring[slot][index].consumed, position, memory_order_release);
}

/* Gives a ring's memory back to the kernel until it is written again. Only when nobody will read
 * what is in it: the proxy has read everything, or is gone. */
void reply_ring_trim(struct reply_segment *seg, unsigned slot, unsigned index);

/* ---- consuming (proxy) ---- */

/* One reply ring as its proxy generation sees it: a private copy of the size, and addresses. */
struct reply_reader {
	const struct reply_ring *ring;
	const uint8_t *bytes;
	uint64_t generation;
	uint32_t size;
	bool attached; /* the worker acknowledged the generation */
};

/* Copies and validates the header of a mapped reply segment of `bytes` of shard `shard` and makes
 * *r read the ring of `slot` and `generation`. False, with *r untouched, if the header does not
 * fit. */
bool reply_reader_init(struct reply_reader *r, const struct reply_segment *seg, uint64_t bytes,
		       uint32_t shard, unsigned slot, uint64_t generation);

/* Published position; 0, where every generation starts, until the worker serves this one. */
static inline uint64_t reply_reader_tail(struct reply_reader *r)
{
	if (!r->attached) {
		if (atomic_load_explicit(&r->ring->generation, memory_order_acquire) !=
		    r->generation)
			return 0;
		r->attached = true;
	}
	return atomic_load_explicit(&r->ring->tail, memory_order_acquire);
}

/* Like request_ring_next(); *payload points into the ring and is valid until reply_head is stored.
 * A REPLY_BLOB has exactly a struct reply_blob there, aligned for it; what it names is still to be
 * checked. */
enum ring_result reply_ring_next(const struct reply_reader *r, uint64_t tail, uint64_t *position,
				 struct reply_head *out, const uint8_t **payload);

/* Gives the reply bytes before `position` back to the worker of `shard`. */
static inline void reply_reader_release(struct request_segment *own, unsigned shard,
					uint64_t position)
{
	atomic_store_explicit(&own->ring[shard].reply_head, position, memory_order_release);
}

/* Borrows the blob whose record ends at `ring_end`, before reply_head passes it. Returns the loan's
 * number, or -1 if there are LINK_LOANS of this shard already. */
int reply_loan_begin(struct request_segment *own, unsigned shard, uint64_t ring_end);

/* Gives the blob of loan `number` back. The worker frees it at its next turn, unasked. */
void reply_loan_end(struct request_segment *own, unsigned shard, int number);

#endif
