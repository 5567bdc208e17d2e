/* Bytes beyond tail.end and the closing fields of the open segment mean nothing, so they need no
 * undo: a rollback of the tail discards them. */
#include "bulkhead/base/clock.h"
#include "bulkhead/base/pools.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/tx.h"
#include "feed-local.h"
#include "ring.h"

enum {
	CHECK_BYTES = 256 << 10, /* appended between two checks of the limits */
	FREE_BYTES = 64 << 10,   /* the unit in which pages return to the kernel */
	SMALL_TX_BYTES = 1 << 20,
	FRAMING_BYTES = 4 << 10, /* more than the commands for an effect add to its strings */
};

static void forget_rolled_back_spans(struct feed *f, uint64_t end)
{
	const struct feed_span *spans = (const void *)f->spans.data;
	size_t count = f->spans.len / sizeof(*spans);
	while (count > 0 && spans[count - 1].end > end)
		f->names.len = spans[--count].name_at;
	f->spans.len = count * sizeof(*spans);
}

struct feed_tail *feed_edit_tail(struct feed *f)
{
	struct feed_tail *tail = &feed_words(f)->tail;
	if (f->touched_tx == f->sh->tx.id)
		return tail;
	tx_touch_quiet(f->sh, tail, sizeof(*tail));
	tx_touch_quiet(f->sh, &feed_words(f)->more_needs, sizeof(uint32_t));
	f->touched_tx = f->sh->tx.id;
	if (f->begun_tx != f->sh->tx.begun_id) {
		f->begun_tx = f->sh->tx.begun_id;
		f->begun_end = tail->end;
		f->spans.len = f->names.len = 0;
	}
	forget_rolled_back_spans(f, tail->end);
	return tail;
}

void feed_set_needed_bits(struct feed *f, uint64_t bits)
{
	feed_edit_tail(f)->needs.types = (uint32_t)bits;
	feed_words(f)->more_needs = (uint32_t)(bits >> 32);
}

void feed_end(struct feed *f, enum feed_end why)
{
	if (!feed_is_on(f))
		return;
	feed_words(f)->ended = why;
	feed_words(f)->id = 0;
}

void feed_release(struct feed *f)
{
	feed_words(f)->begin = feed_words(f)->tail.end;
	atomic_thread_fence(memory_order_seq_cst);
	(void)region_punch(f->sh->page, SHARDPAGE_FEED_OFFSET, FEED_RING_BYTES + FEED_STALE_BYTES);
}

static void free_before(struct feed *f, uint64_t position)
{
	uint64_t from = feed_words(f)->begin / FREE_BYTES * FREE_BYTES;
	feed_words(f)->begin = position;
	atomic_thread_fence(memory_order_seq_cst);
	for (const uint64_t to = position / FREE_BYTES * FREE_BYTES; from < to;) {
		const uint64_t len = feed_ring_span(from, to - from);
		(void)region_punch(f->sh->page, SHARDPAGE_FEED_OFFSET + from % FEED_RING_BYTES,
				   len);
		from += len;
	}
}

/* Proxies pin only committed cuts, so this is safe in a transaction. A wrong pin harms no data. */
bool feed_trim(struct feed *f)
{
	const struct feed_words *words = feed_words(f);
	uint64_t oldest = UINT64_MAX;
	for (unsigned i = 0; i < f->node.proxy_count; i++) {
		const struct feed_pin *pin = &f->node.proxies[i]->feed.pin;
		if (pin->keeps_all)
			return true;
		const uint64_t position =
			pin->id == words->id ? pin->position[f->sh->index] : UINT64_MAX;
		oldest = position < oldest ? position : oldest;
	}
	if (oldest > words->begin && oldest <= words->tail.open)
		free_before(f, oldest);
	return oldest != UINT64_MAX;
}

static bool has_connected_replica(const struct feed *f)
{
	struct feed_replica r;
	for (unsigned at = 0; feed_next_replica(&f->node, &at, &r);) {
		if (r.state >= FEED_EXPORTING)
			return true;
	}
	return false;
}

void feed_reserve(struct feed *f, uint64_t bytes)
{
	struct shard *sh = f->sh;
	if (f->unchecked_bytes + bytes + FRAMING_BYTES <= CHECK_BYTES)
		return;
	const uint64_t end = feed_edit_tail(f)->end;
	const uint64_t tx_bytes = end - f->begun_end + bytes + FRAMING_BYTES;
	if (tx_bytes > SMALL_TX_BYTES && !memory_allows_heap(sh, tx_bytes) && sh->tx.refuge &&
	    sh->account.may_abort && sh->account.may_abort(sh) && has_connected_replica(f))
		tx_out_of_room(sh, TX_SHORT_OF_MEMORY, "feed: node-memory exhausted");
}

/* No replica can keep up with a single write, so the largest one counts against no share. */
static void note_large(struct feed *f, uint64_t tx_bytes)
{
	struct feed_words *words = feed_words(f);
	if (words->large_at < words->begin || words->large_at >= f->begun_end ||
	    tx_bytes > words->large_bytes) {
		words->large_bytes = tx_bytes;
		words->large_at = f->begun_end;
	}
}

bool feed_has_room(struct feed *f, uint64_t bytes)
{
	const uint64_t limit = pool_limit(POOL_FEED, f->sh->node_part_bytes * f->node.shard_count);
	const uint64_t end = feed_edit_tail(f)->end;
	const uint64_t tx_bytes = end - f->begun_end + bytes;
	f->unchecked_bytes = 0;
	(void)feed_trim(f);
	if (tx_bytes > SMALL_TX_BYTES)
		note_large(f, tx_bytes);
	const uint64_t held = feed_held_bytes(&f->node, NULL) + bytes;
	if (held > limit + feed_large_bytes(&f->node, NULL) || held > pool_limit(POOL_FEED, 0) ||
	    (tx_bytes > SMALL_TX_BYTES && !memory_allows_heap(f->sh, tx_bytes)))
		feed_end(f, FEED_OVERFLOWED);
	return feed_is_on(f);
}

static bool put(struct feed *f, const void *bytes, uint64_t len)
{
	f->unchecked_bytes += len;
	if (!feed_is_on(f) || (f->unchecked_bytes > CHECK_BYTES && !feed_has_room(f, len)))
		return false;
	struct feed_tail *tail = feed_edit_tail(f);
	feed_ring_put(f->sh->page, tail->end, bytes, len);
	tail->end += len;
	return true;
}

void feed_append(struct feed *f, const void *bytes, uint64_t len)
{
	if (len > 0 && put(f, bytes, len))
		feed_words(f)->tail.bytes += len;
}

void feed_close_segment(struct feed *f, bool is_cut, uint32_t guard_len)
{
	struct feed_tail *tail = feed_edit_tail(f);
	struct feed_segment s;
	feed_ring_get(f->sh->page, tail->open, sizeof(s), &s);
	const struct feed_segment next = { .position = tail->end,
					   .number = s.number + 1,
					   .cuts = tail->cuts + is_cut,
					   .bytes = tail->bytes };
	if (!put(f, &next, sizeof(next)))
		return;
	s.len = next.position - tail->open - sizeof(s) - guard_len;
	s.guard_len = guard_len;
	s.is_cut = is_cut;
	s.more_needs = (is_cut ? feed_words(f)->more_needs : 0) & INT32_MAX;
	s.closed_ms = clock_mono_ms();
	s.needs = is_cut ? tail->needs : (struct feed_needs){ 0 };
	feed_ring_put(f->sh->page, tail->open, &s, sizeof(s));
	tail->open = next.position;
	tail->cuts = next.cuts;
	tail->selected = 0;
}
