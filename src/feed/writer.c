/* Invariant: a replica that has the shard's data as of one cut, and applies the commands up to a
 * later cut, has the data as of that one. The tail commits with the data, so this holds through a
 * warm restart. */
#include <sys/param.h>

#include "bulkhead/store/post_client.h"
#include "feed-local.h"
#include "ring.h"

/* Ends the feed if this node is loading its own master's data. Returns true if the feed goes on.
 * The flag is set before the flush and cleared after the last key, so no cut shows a state
 * between. */
static bool check_whole(struct feed *f)
{
	if (f->master->is_partial)
		feed_end(f, FEED_RESYNCED);
	return feed_is_on(f);
}

/* A follower's own request can make this node evict a key, which its master still has. */
static void check_writer(struct feed *f, const struct effect *e)
{
	struct feed_words *words = feed_words(f);
	if (words->follower != 0 && (f->sh->origin.client != words->follower ||
				     e->reason == REMOVE_EVICTED || e->reason == REMOVE_EXPIRED))
		words->follower = 0;
}

static void emit(struct effect_sink *sink, const struct effect *e)
{
	struct feed *f = (struct feed *)(void *)sink;
	struct feed_words *words = feed_words(f);
	check_writer(f, e);
	if (check_whole(f)) {
		feed_reserve(f, e->key_len + e->member_len + e->value_len);
		if (words->written_cuts <= words->tail.cuts)
			words->written_cuts = words->tail.cuts + 1;
		(tx_has_scope(f->sh) ? feed_translate_prunable : feed_translate)(f, e);
	}
	effect_tap_pass(&f->tap, e);
}

static void publish(void *arg, const struct post_message *m)
{
	struct feed *f = arg;
	if (!feed_is_on(f))
		return;
	feed_begin(f, feed_optional(f, m->kind == CHANNEL_SHARD ? FEED_SPUBLISH : FEED_PUBLISH), 2);
	feed_bytes(f, m->channel, m->channel_len);
	feed_bytes(f, m->text, m->len);
}

static void attach(struct feed *f)
{
	post_observe(publish, f);
	f->tap.sink.emit = emit;
	f->log.prune = feed_prune;
	if (!f->is_attached) {
		effect_tap_attach(&f->sh->sink, &f->tap);
		tx_log_attach(f->sh, &f->log);
	}
	f->is_attached = true;
}

void feed_resume(struct feed *f, bool is_warm)
{
	if (!is_warm || feed_words(f)->shards != f->node.shard_count)
		feed_end(f, FEED_RELOADED);
	if (!is_warm)
		feed_words(f)->follower = 0;
	if (feed_is_on(f) || feed_words(f)->follower != 0)
		attach(f);
	if (!feed_is_on(f) && feed_words(f)->tail.end != 0)
		feed_release(f);
}

void feed_watch_writers(struct feed *f, uint64_t follower)
{
	feed_words(f)->follower = follower;
	attach(f);
}

/* Returns this shard's share of the offset at which a new feed begins. Sentinel promotes the
 * replica with the highest offset, whatever its stream. So the offsets continue those of the last
 * feed, and of the master that this node had. After a reshard only the replicas' entries have the
 * former. */
static uint64_t first_bytes(const struct feed *f)
{
	const struct feed_tail *tail = &feed_words(f)->tail;
	uint64_t bytes = MAX(tail->bytes + tail->cuts * FEED_FRAME_BYTES, f->master->offset);
	struct feed_replica r;
	for (unsigned at = 0; tail->end == 0 && feed_next_replica(&f->node, &at, &r);)
		bytes = MAX(bytes, r.offset);
	return f->sh->index == 0 ? bytes : tail->bytes;
}

/* The id is stored last, so a successor repeats an interrupted start. */
void feed_start(struct feed *f, uint64_t id, uint64_t next)
{
	struct feed_words *words = feed_words(f);
	struct feed_segment first = { .position = words->tail.end, .bytes = first_bytes(f) };
	if (next != 0)
		first.bytes = f->sh->index == 0 ? next - 1 : 0;
	if (words->id == id)
		return;
	words->id = 0;
	feed_release(f);
	feed_ring_put(f->sh->page, first.position, &first, sizeof(first));
	words->tail = (struct feed_tail){ .end = first.position + sizeof(first),
					  .open = first.position,
					  .last_cut = first.position,
					  .bytes = first.bytes };
	words->more_needs = 0;
	words->written_cuts = 0;
	words->shards = f->node.shard_count;
	words->ended = FEED_UNUSED;
	words->id = id;
	attach(f);
}

/* A replica ignores a SELECT that fails, and would write to the wrong database. These commands run
 * before MULTI. If that happens, they change a watched key, which aborts the transaction. */
static void write_guard(struct feed *f, unsigned db)
{
	feed_edit_tail(f)->selected = 0;
	feed_select(f, 0);
	feed_begin(f, "WATCH", 1);
	feed_marker(f);
	feed_select(f, db);
	feed_begin(f, "INCR", 1);
	feed_marker(f);
	feed_begin(f, "DEL", 1);
	feed_marker(f);
}

/* Returns true if a replica may begin or resume at this cut. */
static bool may_be_joined(const struct feed *f)
{
	struct feed_replica r;
	for (unsigned at = 0; feed_next_replica(&f->node, &at, &r);) {
		if (r.state < FEED_COPYING)
			return true;
	}
	return false;
}

/* A test costs each replica several commands and answers, so it is not repeated. */
static void omit_tested_needs(struct feed *f, struct feed_tail *tail)
{
	const bool was_rolled_back = f->tested_cuts != tail->cuts;
	f->tested_cuts = tail->cuts + 1;
	if (was_rolled_back || may_be_joined(f)) {
		f->tested = (struct feed_test){ 0 };
		return;
	}
	feed_set_needed_bits(f, feed_needed_bits(f) & ~f->tested.bits);
	f->tested.bits |= feed_needed_bits(f);
	if (tail->needs.db > f->tested.db)
		f->tested.db = tail->needs.db;
	else
		tail->needs.db = 0;
}

void feed_cut(struct feed *f)
{
	if (!check_whole(f))
		return;
	struct feed_tail *tail = feed_edit_tail(f);
	for (uint32_t i = 0; i < tail->stale_keys && feed_is_on(f); i++) {
		const struct effect key = feed_stale_key(f, i);
		feed_translate_key(f, &key);
	}
	omit_tested_needs(f, tail);
	for (unsigned i = 0; i < FEED_PROOF_ACKS && (feed_needed_bits(f) | tail->needs.db) != 0;
	     i++)
		feed_append(f, FEED_GETACK, FEED_GETACK_BYTES);
	const uint64_t guard = tail->end;
	if (tail->needs.db != 0)
		write_guard(f, tail->needs.db);
	feed_close_segment(f, true, (uint32_t)(tail->end - guard));
	atomic_thread_fence(memory_order_release); /* for feed_status() */
	tail->last_cut = tail->open;
	tail->stale_keys = 0;
	tail->needs.db = 0;
	feed_set_needed_bits(f, 0);
}

void feed_cut_for_export(struct feed *f)
{
	feed_cut(f);
	if (feed_is_on(f) && f->sh->index == 0 && may_be_joined(f))
		feed_write_catalog(f);
}

void feed_tick(struct feed *f)
{
	buf_free(&f->spans);
	buf_free(&f->names);
	if (!f->is_attached || (feed_is_on(f) && feed_trim(f)))
		return;
	feed_end(f, FEED_UNUSED);
	if (feed_words(f)->begin != feed_words(f)->tail.end || feed_words(f)->follower == 0)
		feed_release(f);
	if (feed_words(f)->follower != 0)
		return;
	effect_tap_detach(&f->sh->sink, &f->tap);
	tx_log_detach(f->sh, &f->log);
	post_observe(NULL, NULL);
	f->is_attached = false;
}
