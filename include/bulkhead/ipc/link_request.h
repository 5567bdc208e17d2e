/* Requests through a link: the proxy's writer and the worker's reader.
 *
 *   proxy: writer                                       worker: reader
 *     acquire consumed              <-pairs->             release consumed, after commit
 *     write PAD, head, body                               acquire tail
 *     release tail                  <-pairs->             copy head and body, validate the copies
 *
 * The left pair keeps the proxy from overwriting bytes that the worker may still read (it, or a
 * successor that rolls back and runs the request again); the right one makes a record complete
 * before its tail is seen. The wake-up between the two is doorbell.h's.
 *
 * The reader trusts nothing in the segment: the proxy can change any byte at any time. So every
 * field is copied once and only the copy is judged, and sizes come from the reader, never from the
 * segment.
 */
#ifndef BULKHEAD_IPC_LINK_REQUEST_H
#define BULKHEAD_IPC_LINK_REQUEST_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "bulkhead/base/arg.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/base/short.h"
#include "bulkhead/ipc/link_layout.h"

/* ---- producing (proxy) ---- */

struct request_writer {
	struct request_ring *ring;
	uint8_t *bytes;
	uint32_t size;
	bool attached;     /* the worker serves our generation, so `consumed` is ours */
	uint64_t tail;     /* published or staged */
	uint64_t reserved; /* tail after the next request_writer_publish() */
	uint64_t consumed; /* last value seen; read again only when the ring looks full */
	uint64_t reusable; /* `consumed`, as of when the reply ring last had room for more */
	uint64_t generation;
	const struct reply_ring *peer;
};

/* One argument of a request to be written. With unit 0 `data` is copied into the body, and len must
 * be below REQUEST_INLINE_MAX; otherwise the bytes lie in the slab already and `data` is not looked
 * at. */
struct request_source {
	const void *data;
	uint32_t len;
	uint32_t unit;
};

/* `peer` is the shard's reply_ring for this slot and generation. Until the worker acknowledges the
 * generation, the ring takes requests until it is full. */
void request_writer_init(struct request_writer *w, struct request_segment *seg, unsigned shard,
			 const struct reply_ring *peer);

/* Bytes of the body of these arguments; may exceed REQUEST_BODY_MAX, which the caller must
 * refuse. */
uint64_t request_body_bytes(const struct request_source *args, uint32_t argc);

/* Bytes of a record with this body inline; with the body in the slab a record is its head alone. */
static inline uint32_t request_record_bytes(uint32_t body_bytes)
{
	return ((uint32_t)sizeof(struct request_head) + body_bytes + REQUEST_ALIGN - 1) &
	       ~(uint32_t)(REQUEST_ALIGN - 1);
}

/* Largest body that may be inline: longer records must carry theirs in the slab, so that one
 * request never needs more than half of the ring, a PAD included. */
static inline uint32_t request_inline_body_max(const struct request_writer *w)
{
	return w->size / 4 - (uint32_t)sizeof(struct request_head);
}

/* Decides on one single or multi in the ring; true withdraws it. */
typedef bool (*request_choose_fn)(const struct request_head *head, uint64_t position, void *arg);

/* Offers `choose` the requests that the worker has not consumed, and sets REQUEST_WITHDRAWN in the
 * chosen ones. A worker that has begun one runs it anyway. The time grows with the queue. */
void request_writer_withdraw(struct request_writer *w, request_choose_fn choose, void *arg);

/* Reads `consumed` again; true if `need` bytes are free now. The slow half of
 * request_writer_fits(). Consumed space stays unused while over half of the reply ring is unread,
 * because the worker must be able to answer all that the request ring holds (ADR 2). */
bool request_writer_refresh(struct request_writer *w, uint32_t need);

/* Bytes to skip so that a record of `bytes` is contiguous. */
static inline uint32_t request_writer_skip(const struct request_writer *w, uint32_t bytes)
{
	uint32_t room = w->size - ((uint32_t)w->tail & (w->size - 1));

	return bytes <= room ? 0 : room;
}

/* True if a record of `bytes` would fit now and leave `more`, at most a quarter of the ring. Used
 * to reserve on all shards before a multi takes its ticket: what fits now fits until the next
 * publication, because only this writer uses up room. */
static inline bool request_writer_leaves(struct request_writer *w, uint32_t bytes, uint32_t more)
{
	uint32_t need = request_writer_skip(w, bytes) + bytes + more;

	return w->size - (uint32_t)(w->tail - w->reusable) >= need ||
	       request_writer_refresh(w, need);
}

static inline bool request_writer_fits(struct request_writer *w, uint32_t bytes)
{
	return request_writer_leaves(w, bytes, 0);
}

/* Space for one record of `bytes` (head included, a multiple of REQUEST_ALIGN, at most a quarter of
 * the ring), or NULL when the ring is full: park the client. Nothing is visible to the worker
 * before request_writer_publish(); reserving again instead gives the first reservation up. */
static inline struct request_head *request_writer_reserve(struct request_writer *w, uint32_t bytes)
{
	uint32_t offset = (uint32_t)w->tail & (w->size - 1);
	uint32_t skip = request_writer_skip(w, bytes);

	BH_ASSERT(bytes <= w->size / 4 && bytes % REQUEST_ALIGN == 0);
	if (!request_writer_fits(w, bytes))
		return NULL;
	if (skip != 0) {
		struct request_head *pad = (struct request_head *)(void *)(w->bytes + offset);

		pad->bytes = skip;
		pad->kind = REQUEST_PAD;
		offset = 0;
	}
	w->reserved = w->tail + skip + bytes;
	return (struct request_head *)(void *)(w->bytes + offset);
}

/* Writes the body of `argc` arguments; `bytes` is request_body_bytes() of them. */
void request_body_write(void *body, uint32_t bytes, const struct request_source *args,
			uint32_t argc);

/* The same for arguments that are all shorter than REQUEST_INLINE_MAX. */
static inline void request_body_write_inline(void *body, const struct arg *argv, uint32_t argc)
{
	struct request_arg *table = body;
	uint8_t *to = (uint8_t *)(table + argc);

	for (const struct arg *a = argv; a < argv + argc; a++) {
		const uint32_t len = a->len;

		*table++ = (struct request_arg){ len, 0 };
		short_copy(to, a->ptr, len);
		to += len;
	}
}

/* Reserves and writes one record: `head` as given except `bytes`, which is computed. The caller has
 * put the size of the body into head->body_bytes (request_body_bytes()). With head->body_unit 0 the
 * body of head->argc arguments goes behind the head; otherwise the caller has written it to that
 * unit of the slab. Returns false when the ring is full; nothing is written then. Not visible
 * before request_writer_publish(). */
bool request_writer_put(struct request_writer *w, const struct request_head *head,
			const struct request_source *args);

/* Keeps the record just reserved, invisible until the next request_writer_publish(). */
static inline void request_writer_stage(struct request_writer *w)
{
	w->tail = w->reserved;
}

/* Makes the record just reserved visible: one release store. Ring the doorbell after the batch. */
static inline void request_writer_publish(struct request_writer *w)
{
	w->tail = w->reserved;
	atomic_store_explicit(&w->ring->tail, w->tail, memory_order_release);
	FAULT_POINT("request.published");
}

/* Gives the ring's memory back to the kernel until it is written again. Only when everything
 * published is consumed. */
void request_writer_trim(struct request_writer *w);

/* ---- consuming (worker) ---- */

/* One request ring as its shard's worker sees it: private copies of the sizes, and addresses. */
struct request_reader {
	const struct request_ring *ring;
	const uint8_t *bytes;
	const uint8_t *slab;
	uint64_t slab_bytes;
	uint64_t generation;
	uint64_t shards; /* mask of the shards that exist */
	uint64_t shard;  /* mask: this one */
	uint32_t size;
	uint32_t slot;
};

/* A request's arguments. Those that came inline point to private memory. Those in the slab
 * point to shared memory: a hostile proxy can change the bytes at any time, so they are copied
 * before they are validated or looked at twice, and opaque values are copied exactly once. All of
 * it is valid until the next load. Owned by the caller; the memory is reused. */
struct request_body {
	uint32_t argc;
	bool is_private; /* none is in the slab */
	struct arg *argv;
	void *memory; /* holds argv and the private copy */
	size_t capacity;
};

/* Copies the header of a mapped segment of `bytes`, validates the copy, and makes *r read shard
 * `shard`. Returns false, with *r untouched, if this build does not understand the segment, if it
 * does not fit `bytes`, or if it is not that of `slot` and `generation`, which the supervisor told
 * us. */
bool request_reader_init(struct request_reader *r, const struct request_segment *seg,
			 uint64_t bytes, unsigned shard, uint32_t slot, uint64_t generation);

/* Published position; a proxy can lie here too: request_ring_next() judges it. */
static inline uint64_t request_reader_tail(const struct request_reader *r)
{
	return atomic_load_explicit(&r->ring->tail, memory_order_acquire);
}

/* Validates and returns the record at *position (PADs are stepped over: *position then moves).
 * `tail` is what request_reader_tail() gave. *out is filled with a private copy of the head: kind,
 * command, db, resp, flags, shards and argc are in range, and the body lies in the ring or in the
 * slab. The next record is at *position + out->bytes. After RING_VIOLATION drop the link and report
 * it. */
enum ring_result request_ring_next(const struct request_reader *r, uint64_t tail,
				   uint64_t *position, struct request_head *out);

void request_body_init(struct request_body *body);
void request_body_fini(struct request_body *body);

/* Copies the body of the record that request_ring_next() found at `position`, validates the copy
 * and fills *out. False means a violation; *out then holds no arguments. Allocates only to grow. */
bool request_body_load(const struct request_reader *r, uint64_t position,
		       const struct request_head *head, struct request_body *out);

/* Address of slab unit `unit` if `len` bytes from there lie in the slab, else NULL. Unit 0 is never
 * used. */
static inline const uint8_t *request_slab_at(const struct request_reader *r, uint32_t unit,
					     uint32_t len)
{
	uint64_t offset = (uint64_t)unit * SLAB_UNIT;

	return unit != 0 && offset + len <= r->slab_bytes ? r->slab + offset : NULL;
}

/* Looks at the ring itself, because the flag may have been set since the head was copied. */
static inline bool request_is_withdrawn(const struct request_reader *r, uint64_t position)
{
	const struct request_head *record = (const void *)(r->bytes + (position & (r->size - 1)));

	return (__atomic_load_n(&record->flags, __ATOMIC_RELAXED) & REQUEST_WITHDRAWN) != 0;
}

#endif
