/* One iteration of the worker's loop over its request rings. */
#include "request/request.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/ipc/region.h"
#include "bulkhead/store/keyspace.h"
#include "blocking/blocking.h"
#include "worker-local.h"
#include "crossshard/crossshard.h"
#include "memory/memory.h"
#include "wal/wal.h"

enum { STAGING_KEEP_BYTES = 1 << 20 };

static void apply_round(struct worker *w)
{
	uint64_t bytes = w->page->round.bytes;
	log_note_arrival(w);
	round_apply(w->replication.replica, &w->replication.out, worker_beat);
	if (!w->page->round.is_in_use)
		log_release(w); /* the next round may be another shard's alone */
	replication_send(w);
	w->hold.cut_position = w->page->replica.end;
	upkeep_look_at_pause(w); /* the round may have moved the fence */
	if (bytes > STAGING_KEEP_BYTES)
		(void)region_punch(w->page, SHARDPAGE_STAGING_OFFSET, SHARDPAGE_STAGING_BYTES);
	upkeep_publish_memory(w);
	if (waiters_are_ready(w) && !waiters_are_stuck(w))
		waiters_serve_ready(w);
}

/* Gives a round (crdt/round.h) its place among the requests: once it is decided, takes it to its
 * point and applies it, which may run requests of any link. Returns true if the link's next record
 * may run afterwards. With NULL, returns true if any link's may. */
static bool causal_advance(struct worker *w, const struct link *l)
{
	uint64_t key;
	enum round_state state = round_check(w->replication.replica, &key);
	if (state != ROUND_DECIDED)
		return state == ROUND_UNDECIDED;
	enum advance_result result = order_advance(w, key);
	if (result == ADVANCE_DONE)
		apply_round(w);
	return result == ADVANCE_DONE || (result == ADVANCE_AT_BATCH && l == order_next_link(w));
}

/* Processes the marker at the head of a ring. Returns false if it has to wait. */
static bool pass_marker(struct worker *w, struct link *l, const struct request_head *head,
			uint64_t position)
{
	uint64_t before = link_position(w, l)->applied;
	enum advance_result r = order_advance(w, head->order);
	if (l->is_broken || link_position(w, l)->applied != before)
		return true;
	if (r == ADVANCE_DONE)
		link_broken(w, l, "batch without an end marker");
	return r == ADVANCE_AT_BATCH && order_take_marker(w, l, head, position);
}

/* Makes the head of a ring runnable. Returns true if it is a single that may run now.
 *
 * A horizon comes from other proxies' pages, and one of them may lie: it may name a key that is
 * never sent. After order_advance() every multi up to the horizon that this shard will ever see has
 * run, whether the one that the horizon names exists or not, so that the single need not wait for
 * `done` to reach it. And a horizon beyond every ticket means no more than the largest ticket does.
 */
static bool prepare(struct worker *w, struct link *l, const struct request_head *head,
		    bool *blocked)
{
	uint64_t before = link_position(w, l)->applied;
	uint64_t key = head->order;
	if (FAULT_BREAKS("order.key"))
		return true;
	if (head->kind != REQUEST_MULTI) {
		if (FAULT_BREAKS("order.horizon") ||
		    key <= atomic_load_explicit(&w->page->done, memory_order_relaxed))
			return true;
		uint64_t bound = bakery_bound(w->proxypages, w->proxy_count);
		key = key < bound ? key : bound;
	}
	if (order_advance(w, key) != ADVANCE_DONE) {
		*blocked = true;
		return false;
	}
	/* It may have run already, in front of a multi of its own ring. */
	return head->kind != REQUEST_MULTI && !l->is_broken &&
	       link_position(w, l)->applied == before;
}

/* Runs the records at the head of a ring for which no doorbell has rung. Unless it `may_write`, it
 * stops at any that could change a key, such as a pop. */
static void serve_quiet(struct worker *w, struct link *l, bool may_write)
{
	const uint64_t tail = request_reader_tail(&l->reader);
	log_note_arrival(w);
	while (!l->is_broken && !shardpage_is_in_round(w->page)) {
		uint64_t position = link_position(w, l)->applied;
		struct request_head head;
		if (request_ring_next(&l->reader, tail, &position, &head) != RING_RECORD)
			return;
		const bool is_quiet =
			head.kind == REQUEST_SAMPLE ||
			(head.kind == REQUEST_SINGLE && (head.flags & REQUEST_QUIET) &&
			 (may_write || serve_is_early_watch(&head)));
		if (!is_quiet ||
		    head.order > atomic_load_explicit(&w->page->done, memory_order_relaxed))
			return;
		serve_request(w, l, &head, position, false);
	}
}

static bool may_have_quiet(const struct worker *w, const struct link *l)
{
	return l->in_use && l->is_ready &&
	       (atomic_load(&w->proxypages[l->slot]->quiet_shards) >> w->index & 1);
}

void serve_early_watches(struct worker *w)
{
	for (unsigned i = 0; i < w->links_used; i++) {
		if (!may_have_quiet(w, &w->links[i]))
			continue;
		w->last_ns = clock_mono_ns();
		serve_look_around(w);
		serve_quiet(w, &w->links[i], false);
	}
}

/* Before requests that have just been found in the ring of `next`. A push among them must see the
 * clients that have blocked or left on other proxies, perhaps long ago. */
static void catch_up(struct worker *w, const struct link *next)
{
	serve_look_around(w);
	log_note_arrival(w);
	for (unsigned i = 0; i < w->links_used; i++) {
		if (&w->links[i] != next && may_have_quiet(w, &w->links[i]))
			serve_quiet(w, &w->links[i], true);
	}
}

/* One link's turn. Returns how many records were run; sets *blocked if it waits for a publication.
 * */
static unsigned serve_link(struct worker *w, struct link *l, bool *blocked)
{
	unsigned n = 0;
	struct link_position *pos = link_position(w, l);
	uint64_t tail = pos->applied;
	uint64_t begin_ns = w->last_ns = clock_mono_ns();
	budget_look(w); /* the proxy goes by the same measurement */
	while (n < WORKER_BATCH && w->last_ns - begin_ns < WORKER_TURN_NS && !l->is_broken) {
		uint64_t position = pos->applied;
		/* Only when all that was known has run, or more than that, by a multi: the proxy
		 * writes the tail with every request, so each look waits for its cache. */
		if ((int64_t)(tail - position) <= 0) {
			tail = request_reader_tail(&l->reader);
			if (tail != position)
				catch_up(w, l);
		}
		if (shardpage_is_in_round(w->page) && tail != position) {
			if (!causal_advance(w, l)) {
				*blocked = true;
				break;
			}
			if (pos->applied != position || l->is_broken)
				continue;
		}
		const struct request_head *head;
		enum ring_result r =
			ahead_next(&w->ahead, &w->shard, &l->reader, tail, &position, &head);
		if (r == RING_EMPTY)
			break;
		if (r == RING_VIOLATION) {
			link_broken(w, l, "bad record");
			break;
		}
		if (!l->is_dead && blob_unread_bytes(l, pos) > budget_blob_limit(w)) {
			blob_collect(w, l, false);
			if (blob_unread_bytes(l, pos) > budget_blob_limit(w)) {
				*blocked = true;
				break;
			}
		}
		bool is_blocked = false;
		unsigned taken = 1;
		if (request_is_marker(head))
			is_blocked = !pass_marker(w, l, head, position);
		else if (prepare(w, l, head, &is_blocked))
			taken = serve_run(w, l, head, position);
		if (is_blocked) {
			*blocked = true;
			break;
		}
		if (n % WORKER_PUBLISH_EVERY + taken >= WORKER_PUBLISH_EVERY)
			serve_publish(w, l);
		n += taken;
	}
	w->busy_ns += w->last_ns - begin_ns;
	ahead_forget(&w->ahead);
	serve_publish(w, l);
	return n;
}

/* Multis run on other links than the one that asked, and some requests have something to tell other
 * proxies: publishes and rings for all that moved. */
static void ring_bells(struct worker *w)
{
	for (unsigned i = 0; i < w->links_used; i++) {
		struct link *l = &w->links[i];
		if (l->in_use && l->is_ready && !l->is_dead)
			serve_announce(w, l);
	}
}

static void abandon_broken_links(struct worker *w)
{
	w->has_broken_links = false;
	for (unsigned i = 0; i < w->links_used; i++) {
		if (!w->links[i].in_use || !w->links[i].is_broken)
			continue;
		waiters_remove_link(w, &w->links[i]);
		log_abandon_batch(w, w->links[i].slot);
	}
}

bool serve_turn(struct worker *w)
{
	unsigned done = 0;
	bool blocked = false;
	links_refresh(w);
	messages_step(w);
	messages_publish(w);
	w->last_ns = clock_mono_ns();
	budget_look(w);
	for (unsigned i = 0; i < w->links_used; i++) {
		struct link *l = &w->links[(w->next_link + i) % w->links_used];
		if (!l->in_use || !l->is_ready || l->is_broken)
			continue;
		/* ring_bells() publishes for live links. */
		if (l->is_dead || request_reader_tail(&l->reader) != link_position(w, l)->applied)
			done += serve_link(w, l, &blocked);
		blob_collect(w, l, false);
	}
	if (shardpage_is_in_round(w->page))
		blocked |= !causal_advance(w, NULL);
	if (w->has_broken_links)
		abandon_broken_links(w);
	if (waiters_are_ready(w)) {
		serve_look_around(w);
		waiters_serve_ready(w);
		blocked |= waiters_are_stuck(w);
	}
	log_turn(w);
	ring_bells(w);
	replication_flush(w);
	search_host_turn(w);
	w->next_link++;
	w->served += done;
	w->blocked_turns = blocked && done == 0 ? w->blocked_turns + 1 : 0;
	w->page->stats.batch_max =
		done > w->page->stats.batch_max ? done : w->page->stats.batch_max;
	return done != 0;
}
