/* Records of slow and sampled commands, on their way from a proxy through the supervisor to
 * bulkhead-tracer (ADR 92).
 *
 * A proxy writes them to a ring in its page and never waits: what the supervisor has not read in
 * time is overwritten. The tracer asks the supervisor as a monitor does (ipc/monitor.h), and the
 * answer is a uint64_t count of overwritten spans, followed by the new ones.
 */
#ifndef BULKHEAD_IPC_SPANS_H
#define BULKHEAD_IPC_SPANS_H

#include <stdatomic.h>
#include <stdint.h>

#define TRACER_PROGRAM "bulkhead-tracer"

enum {
	SPAN_RING_SLOTS = 1024,
	SPAN_FETCH_MS = 200, /* the tracer asks this often */
};

/* The texts come from a proxy, so a reader must not rely on their terminators. */
struct command_span {
	uint64_t end_us; /* wall clock */
	uint64_t duration_us;
	uint64_t client_id; /* 0: the client is gone */
	uint8_t is_slow, is_error, pad[6];
	char command[32];
	char peer[64]; /* as in CLIENT LIST */
};
_Static_assert(sizeof(struct command_span) == 128, "shared memory");

/* Span number n is in slot n % SPAN_RING_SLOTS. */
struct span_ring {
	_Alignas(64) _Atomic uint64_t count;
	_Alignas(64) struct command_span slot[SPAN_RING_SLOTS];
};

/* For the proxy. The fence pairs with the one in span_ring_oldest(): a reader that has seen any
 * byte of this span then sees a count that tells it to discard the slot's previous one. */
static inline void span_ring_add(struct span_ring *r, const struct command_span *span)
{
	const uint64_t n = atomic_load_explicit(&r->count, memory_order_relaxed);

	atomic_thread_fence(memory_order_release);
	r->slot[n % SPAN_RING_SLOTS] = *span;
	atomic_store_explicit(&r->count, n + 1, memory_order_release);
}

/* For the reader, after it has copied a span: the copy is good if its number is at least this. */
static inline uint64_t span_ring_oldest(const struct span_ring *r)
{
	uint64_t n;

	atomic_thread_fence(memory_order_acquire);
	n = atomic_load_explicit(&r->count, memory_order_relaxed);
	return n < SPAN_RING_SLOTS ? 0 : n - SPAN_RING_SLOTS + 1;
}

#endif
