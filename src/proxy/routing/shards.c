/* The proxy's end of its links: ringing doorbells, knowing which shards are available. receive.c
 * reads the replies. */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/mesh/page.h"
#include "bulkhead/base/panic.h"
#include "reply/reply.h"
#include "routing/routing.h"
#include "routing/blocked.h"

static unsigned loaded; /* so many shards are known to have no files to read for the node's start */
static uint64_t unattached; /* shards that may not have seen this proxy's rings yet */
static uint64_t overdue;    /* shards that have been away for shard-timeout-ms */
static const _Atomic uint64_t no_tail, *tails[BH_SHARDS_MAX]; /* of the others' reply rings */

/* The deadline counts from the start of the outage, so it also bounds the wait of each request.
 * After a handover the next worker would only refuse requests, so they do not wait for it. */
static void check_deadline(struct shard_link *l)
{
	const uint64_t limit_ms = (uint64_t)proxy.settings.shard_timeout_ms;
	const bool had_timed_out = l->has_timed_out;
	const bool is_abandoned = proxy.routes && (proxy.routes->abandoned_shards >> l->index & 1);
	const bool is_away = l->state == SHARD_DOWN || l->state == SHARD_LOADING;
	const bool is_overdue =
		is_away && limit_ms != 0 && proxy.mono_ms >= l->down_since_ms + limit_ms;
	const bool was_overdue = overdue >> l->index & 1;
	overdue = (overdue & ~(1ull << l->index)) | (uint64_t)is_overdue << l->index;
	l->has_timed_out = is_overdue || (is_away && is_abandoned);
	if (!l->has_timed_out || (had_timed_out && is_overdue == was_overdue))
		return;
	if (!is_overdue)
		blocked_shard_abandoned(l->index);
	absent_fail_requests(l, SHARD_TIMED_OUT, SHARD_TIMED_OUT_IN_FLIGHT);
}

bool shards_await_handover(uint64_t shards)
{
	bool is_abandoned = false;
	for (; shards != 0; shards &= shards - 1) {
		const struct shard_link *l = &proxy.shards[__builtin_ctzll(shards)];
		if (l->state == SHARD_HELD || (l->has_timed_out && (overdue >> l->index & 1)))
			return false;
		is_abandoned |= l->has_timed_out;
	}
	return is_abandoned;
}

void shards_start(void)
{
	unattached = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		struct shard_link *l = &proxy.shards[s];
		l->index = s;
		unattached |= 1ull << s;
		tails[s] = &no_tail;
		l->view.page = l->page;
		request_writer_init(&l->writer, proxy.requests, s,
				    &l->replies->ring[proxy.slot][proxy_ring_index()]);
		l->bell.sleeper = &l->page->sleep;
		buf_init(&l->sample);
		list_init(&l->loans);
		check_deadline(l);
	}
	loaded = proxy.settings.appendonly ? 0 : proxy.shard_count;
	blocked_start();
	queued_reset();
}

uint64_t shards_horizon(unsigned shard)
{
	uint64_t horizon = bakery_horizon(proxy.pages, proxy.page_count, shard);
	if (horizon > proxy.horizon_max)
		proxy.horizon_max = horizon;
	return horizon;
}

uint64_t shards_stamp(unsigned shard)
{
	if (atomic_load_explicit(&proxy.page->is_idle, memory_order_relaxed)) {
		atomic_store_explicit(&proxy.page->is_idle, false, memory_order_relaxed);
		atomic_thread_fence(memory_order_seq_cst); /* pairs with is_only_sender() */
	}
	return shards_horizon(shard);
}

void shards_note_idle(void)
{
	if (proxy.page_count > 1 && shards_in_flight() == 0 &&
	    !atomic_load_explicit(&proxy.page->is_idle, memory_order_relaxed))
		atomic_store_explicit(&proxy.page->is_idle, true, memory_order_release);
}

/* Returns true if no request of another proxy can run on the shard before this one's horizon. */
static bool is_only_sender(const struct shard_link *l)
{
	if (proxy.page_count > 1)
		atomic_thread_fence(memory_order_seq_cst);
	for (unsigned i = 0; i < proxy.page_count; i++) {
		const struct proxypage *other = proxy.pages[i];
		if (i != proxy.slot &&
		    (!atomic_load(&other->is_idle) ||
		     !arena_read_includes(&l->view, atomic_load(&other->last_multi[l->index]))))
			return false;
	}
	return !atomic_load(&l->page->has_orphans);
}

bool shards_is_readable(unsigned shard)
{
	const struct shard_link *l = &proxy.shards[shard];
	/* In causal mode, a batch can depend on what the shard merges before it. */
	return (arena_read_includes(&l->view, shards_horizon(shard)) ||
		(!queued_has_unnamed(shard) && is_only_sender(l) &&
		 !cluster_mode(&proxy.settings).merges_causally)) &&
	       !shardpage_is_in_round(l->page);
}

bool shards_is_behind(unsigned shard)
{
	uint64_t done = atomic_load_explicit(&proxy.shards[shard].page->done, memory_order_acquire);
	return (done < shards_horizon(shard) || queued_has_any(shard) ||
		shardpage_is_in_round(proxy.shards[shard].page) ||
		cluster_mode(&proxy.settings).replies_need_majority) &&
	       !shards_refusal(shard);
}

/* The reply segment's header is written by the shard's first worker, maybe after we started. */
bool shards_has_reader(struct shard_link *l)
{
	if (!l->has_reader &&
	    __atomic_load_n(&l->replies->magic, __ATOMIC_ACQUIRE) == REPLY_SEGMENT_MAGIC) {
		if (!reply_reader_init(&l->reader, l->replies, l->replies_bytes, l->index,
				       proxy.slot, proxy.link_generation))
			panic("shard %u's reply segment has a bad header", l->index);
		l->has_reader = true;
	}
	return l->has_reader;
}

/* NULL until the shard has begun with this proxy's ring. */
static const struct link_position *position_of(const struct shard_link *l)
{
	const struct link_position *link = &l->page->link[proxy.slot][proxy_ring_index()];
	return __atomic_load_n(&link->generation, __ATOMIC_ACQUIRE) == proxy.link_generation ? link
											     : NULL;
}

uint64_t shards_applied(const struct shard_link *l)
{
	const struct link_position *link = position_of(l);
	return link ? __atomic_load_n(&link->applied, __ATOMIC_ACQUIRE) : 0;
}

uint64_t shards_written_tail(const struct shard_link *l)
{
	const struct link_position *link = position_of(l);
	return link ? __atomic_load_n(&link->reply_tail, __ATOMIC_ACQUIRE) : 0;
}

/* The mark may have come from a transaction that was rolled back since. */
bool shards_has_read_to(const struct shard_link *l, uint64_t mark)
{
	return l->reply_position >= mark || l->reply_position >= shards_written_tail(l);
}

bool shards_is_attached(struct shard_link *l)
{
	if (!l->writer.attached)
		(void)request_writer_refresh(&l->writer, 0);
	return l->writer.attached;
}

/* Moves the links that have been attached in both directions out of `unattached`. */
static void note_attached(void)
{
	for (uint64_t left = unattached; left != 0; left &= left - 1) {
		struct shard_link *l = &proxy.shards[__builtin_ctzll(left)];
		if (!l->writer.attached || !l->reader.attached)
			continue;
		tails[l->index] = &l->reader.ring->tail;
		unattached &= ~(1ull << l->index);
	}
}

/* Each ring has its own writer, so there is no single word to look at instead. */
uint64_t shards_to_read(void)
{
	note_attached();
	uint64_t shards = unattached;
	for (unsigned s = 0, count = proxy.shard_count; s < count; s++) {
		uint64_t tail = atomic_load_explicit(tails[s], memory_order_relaxed);
		if (__builtin_expect(tail != proxy.shards[s].reply_position, 0))
			shards |= 1ull << s;
	}
	return shards;
}

bool shards_have_replies(void)
{
	const uint64_t shards = shards_to_read();
	withheld_look(shards);
	for (uint64_t left = shards; left != 0; left &= left - 1) {
		const struct shard_link *l = &proxy.shards[__builtin_ctzll(left)];
		if (l->held_stamp == 0 && l->reply_limit != l->reply_position)
			return true;
	}
	return false;
}

uint64_t shards_in_flight(void)
{
	return proxy.in_flight - quiet_in_flight();
}

void shards_check_deadlines(void)
{
	for (unsigned s = 0; s < proxy.shard_count; s++)
		check_deadline(&proxy.shards[s]);
}

void shards_note_reply(struct shard_link *l)
{
	if (l->in_flight == 0)
		return;
	l->in_flight--;
	proxy.in_flight--;
	quiet_note_reply(l);
}

void shards_ring_bells(void)
{
	batch_publish();
	for (; proxy.bells_due != 0; proxy.bells_due &= proxy.bells_due - 1)
		doorbell_ring(&proxy.shards[__builtin_ctzll(proxy.bells_due)].bell);
}

uint64_t shards_absent(void)
{
	uint64_t shards = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++)
		shards |= (uint64_t)(proxy.shards[s].state != SHARD_UP) << s;
	return shards;
}

/* Drains and reshards wait for these counts to reach zero. */
static void assert_counts(void)
{
	uint64_t in_flight = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++)
		in_flight += proxy.shards[s].in_flight;
	BH_ASSERT(in_flight == proxy.in_flight && quiet_in_flight() <= in_flight);
}

void shards_cron(void)
{
	assert_counts();
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		struct shard_link *l = &proxy.shards[s];
		check_deadline(l);
		if (!l->writer.attached) /* receive_replies() wants to see that change */
			continue;
		(void)request_writer_refresh(&l->writer, 0);
		if (ring_rest_tick(&l->rest, l->writer.tail, l->writer.consumed == l->writer.tail))
			request_writer_trim(&l->writer);
	}
}

bool shards_is_occupied(const struct shardpage *page)
{
	enum { LONG_TICKS = 2 };
	uint64_t word = fence_ready(&page->fence);
	if (fence_state_of(word) == FENCE_READY || fence_state_of(word) == FENCE_PREPARED) {
		uint64_t home = atomic_load_explicit(&page->fence.home, memory_order_relaxed);
		page = proxy.shards[home % proxy.shard_count].page;
	}
	return __atomic_load_n(&page->open_link, __ATOMIC_RELAXED) != UINT64_MAX &&
	       shardpage_tick(clock_mono_ns()) -
			       __atomic_load_n(&page->open_tick, __ATOMIC_RELAXED) >=
		       LONG_TICKS;
}

static bool is_serving(unsigned shard)
{
	return proxy.shards[shard].state == SHARD_UP && !shards_refusal(shard);
}

uint64_t shards_serving(void)
{
	uint64_t shards = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++)
		shards |= (uint64_t)is_serving(s) << s;
	return shards;
}

unsigned shards_any(void)
{
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		if (is_serving(s) && !shards_is_occupied(proxy.shards[s].page))
			return s;
	}
	const uint64_t serving = shards_serving(),
		       up = serving != 0 ? serving : route_all_shards() & ~shards_absent();
	return up != 0 ? (unsigned)__builtin_ctzll(up) : 0;
}

/* The rings of a restarting shard take requests: its successor answers them. Only a shard that
 * stays away is refused, so that clients hear about it. */
const char *shards_absence(unsigned shard)
{
	const struct shard_link *l = &proxy.shards[shard];
	if (l->state == SHARD_UP)
		return NULL;
	if (l->state == SHARD_HELD)
		return SHARD_IS_HELD;
	return l->has_timed_out ? SHARD_TIMED_OUT : NULL;
}

const char *shards_outage(void)
{
	static char text[192];
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		const struct shard_link *l = &proxy.shards[s];
		if (!shards_absence(s))
			continue;
		const bool is_held = l->state == SHARD_HELD;
		const int error =
			(int)atomic_load_explicit(&l->page->log.error, memory_order_relaxed);
		snprintf(text, sizeof(text), "%s shard %u is %s%s%s; see bulkheadctl health",
			 is_held ? "WORKERLOST" : "LOADING", s, is_held ? "held" : "unavailable",
			 error != 0 ? ", and its WAL cannot be written: " : "",
			 error != 0 ? strerror(error) : "");
		return text;
	}
	return NULL;
}

const struct shard_link *shards_loading(void)
{
	for (; loaded < proxy.shard_count; loaded++) {
		const struct shard_link *l = &proxy.shards[loaded];
		if (l->state != SHARD_UP && l->state != SHARD_HELD &&
		    !__atomic_load_n(&l->page->log.is_complete, __ATOMIC_ACQUIRE))
			return l;
	}
	return NULL;
}

bool shards_are_gated(void)
{
	if (!cluster_mode(&proxy.settings).is_member)
		return false;
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		if (shardpage_is_gated(proxy.shards[s].page) &&
		    !clockpage_is_repairing(proxy.clock, s))
			return true;
	}
	return false;
}

enum mesh_catch_up shards_catch_up(void)
{
	if (proxy.gossip == NULL)
		return MESH_CAUGHT_UP;
	return gossippage_catch_up(proxy.gossip, proxy.clock, &proxy.settings, proxy.mono_ms);
}

const char *shards_refusal(unsigned shard)
{
	bool is_up = proxy.shards[shard].state == SHARD_UP;
	return is_up ? scripts_busy(1ull << shard) : shards_absence(shard);
}

const char *shards_first_refusal(uint64_t shards)
{
	const char *error = NULL;
	for (; shards != 0 && !error; shards &= shards - 1)
		error = shards_refusal((unsigned)__builtin_ctzll(shards));
	return error;
}

const struct feed_node *feed_node(void)
{
	static const struct shardpage *pages[BH_SHARDS_MAX];
	static struct feed_node node;
	for (unsigned i = 0; i < proxy.shard_count; i++)
		pages[i] = proxy.shards[i].page;
	node = (struct feed_node){ pages, proxy.pages, proxy.shard_count, proxy.page_count };
	return &node;
}
