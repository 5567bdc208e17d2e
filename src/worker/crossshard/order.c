/* Order of operations over several shards (PROTOCOLS 3; the model is tests/model/order.pml).
 *
 * A multi has a key; it runs on every shard involved in key order. A single carries a horizon: the
 * largest key it may not overtake. order_advance(k) runs every multi up to k that this shard will
 * ever have to run:
 *
 *   1. fence, and wait until no live proxy is publishing with a ticket that could give a key ≤ k
 *      (bakery_settled(), whose fence pairs with the one in bakery_begin());
 *   2. read all tails again: every multi with a key ≤ k is now visible;
 *   3. run the smallest, with the singles in front of it in its ring, until none ≤ k is left.
 *
 * Multis above k that are seen in passing are not run: they need a wait of their own.
 *
 * A batch has a key too, but step 3 stops there. Its requests are singles, and serve_link() runs
 * them with the usual prefetching, time limit and reply backpressure.
 */
#include <string.h>

#include "bulkhead/base/mem.h"
#include "checkpoint/checkpoint.h"
#include "crossshard/crossshard.h"
#include "memory/memory.h"
#include "request/request.h"
#include "wal/wal.h"

enum { MULTIS_GROW = 64, BELL_EVERY_NS = 300000 };
/* After this long without progress, a batch that others wait for runs without backpressure. */
enum { BATCH_STALL_MS = 500 };

static void remember(struct link *l, const struct request_head *head, uint64_t position)
{
	/* Under sustained load the queue may never become empty. */
	if (l->multi_head > 0 && l->multi_head >= l->multi_count / 2) {
		l->multi_count -= l->multi_head;
		memmove(l->multis, l->multis + l->multi_head, l->multi_count * sizeof(*l->multis));
		l->multi_head = 0;
	}
	if (l->multi_count == l->multi_cap) {
		l->multi_cap += MULTIS_GROW + l->multi_cap / 2;
		l->multis = mem_realloc(l->multis, l->multi_cap * sizeof(*l->multis));
	}
	l->multis[l->multi_count++] =
		(struct multi_ref){ .key = head->order,
				    .position = position,
				    .is_batch = head->kind == REQUEST_BATCH_END };
}

/* Is `key` one that this proxy can have made? Its ticket is in its page before any tail shows it.
 * */
static bool key_is_plausible(struct worker *w, const struct link *l,
			     const struct request_head *head)
{
	if ((head->order & 255) != l->slot ||
	    head->order > bakery_bound(w->proxypages, w->proxy_count))
		return false;
	return l->multi_count == l->multi_head || l->multis[l->multi_count - 1].key < head->order;
}

/* Looks at the records published since the last scan and remembers the multis among them. */
static void scan(struct worker *w, struct link *l)
{
	uint64_t tail = request_reader_tail(&l->reader);
	uint64_t applied = link_position(w, l)->applied;
	if (l->scan_position < applied)
		l->scan_position = applied;
	struct request_head head;
	while (l->scan_position != tail) {
		enum ring_result r = request_ring_next(&l->reader, tail, &l->scan_position, &head);
		if (r == RING_EMPTY)
			return;
		if (r == RING_VIOLATION) {
			link_broken(w, l, "bad record");
			return;
		}
		if (request_is_sequenced(&head)) {
			if (!key_is_plausible(w, l, &head)) {
				link_broken(w, l, "invalid sequence number");
				return;
			}
			remember(l, &head, l->scan_position);
		}
		l->scan_position += head.bytes;
	}
}

struct link *order_next_link(struct worker *w)
{
	struct link *best = NULL;
	for (unsigned i = 0; i < w->links_used; i++) {
		struct link *l = &w->links[i];
		if (!l->in_use || !l->is_ready || l->is_broken || l->multi_head == l->multi_count)
			continue;
		if (!best || l->multis[l->multi_head].key < best->multis[best->multi_head].key)
			best = l;
	}
	return best;
}

/* Processes a marker of the link's first batch. A void batch is skipped up to its end marker. */
static void run_marker(struct worker *w, struct link *l, struct request_head head,
		       uint64_t position)
{
	struct multi_ref m = l->multis[l->multi_head];
	bool is_end = head.kind == REQUEST_BATCH_END;
	if (!m.is_batch || head.order != m.key ||
	    (is_end ? position != m.position : position >= m.position)) {
		link_broken(w, l, "batch markers do not match");
		return;
	}
	if (is_end) {
		l->multi_head++;
		l->stalled_ms = 0;
	} else if (l->is_dead && bakery_is_void(m.key, l->void_from)) {
		head.bytes = (uint32_t)(m.position - position);
	}
	serve_request(w, l, &head, position, true);
}

bool order_take_marker(struct worker *w, struct link *l, const struct request_head *head,
		       uint64_t position)
{
	if (order_next_link(w) != l)
		return false;
	const bool ends_part = head->kind == REQUEST_BATCH_END && head->shards != 0;
	run_marker(w, l, *head, position);
	if (ends_part)
		serve_publish(w, l); /* an escrow may need it synced while the next request runs */
	return true;
}

/* Runs the records of one ring up to and including its first remembered multi or marker. */
static void run_through(struct worker *w, struct link *l)
{
	struct multi_ref m = l->multis[l->multi_head];
	for (;;) {
		uint64_t position = link_position(w, l)->applied;
		struct request_head head;
		enum ring_result r =
			request_ring_next(&l->reader, l->scan_position, &position, &head);
		if (r != RING_RECORD) {
			link_broken(w, l, "record changed after it was published");
			return;
		}
		if (request_is_marker(&head)) {
			run_marker(w, l, head, position);
			return;
		}
		if (position == m.position) {
			bool is_void = l->is_dead && bakery_is_void(m.key, l->void_from);
			l->multi_head++;
			serve_request(w, l, &head, position, is_void);
			snapshot_check_cut(w);
			return;
		}
		if (head.kind == REQUEST_MULTI || head.order >= m.key) {
			link_broken(w, l,
				    "a request's horizon is beyond the next cross-shard "
				    "transaction");
			return;
		}
		serve_request(w, l, &head, position, false);
		if (l->is_broken)
			return;
	}
}

/* The client of a multi need not wait for those behind it. But a proxy that wakes for each of them
 * takes the CPU from workers that wait for each other, so a run of short ones shares a bell. */
static void announce(struct worker *w, struct link *l)
{
	static uint64_t rung_ns;
	if (l->multi_head < l->multi_count && w->last_ns - rung_ns < BELL_EVERY_NS) {
		serve_publish(w, l);
		return;
	}
	rung_ns = w->last_ns;
	serve_announce(w, l);
}

enum advance_result order_advance(struct worker *w, uint64_t key)
{
	unsigned slot;
	if (!bakery_settled(w->proxypages, w->proxy_count, w->live_proxies, key, &slot)) {
		if (w->held[slot].key == 0)
			w->held[slot].key = key;
		return ADVANCE_BLOCKED;
	}
	for (unsigned i = 0; i < w->links_used; i++) {
		struct link *l = &w->links[i];
		if (l->in_use && l->is_ready && !l->is_broken)
			scan(w, l);
	}
	serve_look_around(w);
	log_note_arrival(w);
	for (;;) {
		struct link *l = order_next_link(w);
		if (!l || l->multis[l->multi_head].key > key)
			return ADVANCE_DONE;
		if (l->multis[l->multi_head].is_batch && l->stalled_ms < BATCH_STALL_MS)
			return ADVANCE_AT_BATCH;
		run_through(w, l);
		announce(w, l);
	}
}

/* Does this slot still hold up the key that it was first seen holding up? A publication takes
 * nanoseconds, and one that begins later has a larger ticket, so an honest proxy that runs holds up
 * a given key for no longer than that. */
static bool is_held(struct worker *w, unsigned slot)
{
	uint64_t intent = atomic_load_explicit(&w->proxypages[slot]->intent, memory_order_acquire);
	return w->held[slot].key != 0 && (w->live_proxies >> slot & 1) != 0 && intent != 0 &&
	       bakery_key(intent, slot) <= w->held[slot].key;
}

static void watch_next_batch(struct worker *w, unsigned elapsed_ms)
{
	struct link *l = order_next_link(w);
	if (!l || !l->multis[l->multi_head].is_batch)
		return;
	uint64_t applied = link_position(w, l)->applied;
	l->stalled_ms = applied == l->stalled_at ? l->stalled_ms + elapsed_ms : 0;
	l->stalled_at = applied;
}

void order_watch(struct worker *w, unsigned elapsed_ms)
{
	watch_next_batch(w, elapsed_ms);
	for (unsigned slot = 0; slot < w->proxy_count; slot++) {
		if (!is_held(w, slot)) {
			w->held[slot].key = 0;
			w->held[slot].ms = 0;
			continue;
		}
		w->held[slot].ms += elapsed_ms;
		if (w->held[slot].ms < (uint64_t)w->settings.worker_stall_ms)
			continue;
		w->held[slot].ms = 0; /* once more if the supervisor does not act */
		link_report(w, slot,
			    "it has been publishing one cross-shard transaction for too long");
	}
}
