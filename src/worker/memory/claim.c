/* A request that takes much memory publishes a claim in its shardpage, and leaves alone what other
 * shards and the proxies have taken or claimed since the last measurement. Without that, concurrent
 * requests would each count on the same room, and none would see its own copies in the proxy.
 *
 * A worker stores its claim and then loads the others', with a full fence in between. Of two
 * concurrent requests at least one therefore sees the other; both may be refused. A successor's
 * first measurement clears the claim of a worker that died.
 */
#include "memory/claim.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "request/blob.h"
#include "worker.h"

enum {
	COUNT_STEP_BYTES = 256 << 10, /* of data between two counts of the arena's pages */
	RECENT_MS = 1000,     /* in which the arena returns the pages that a request has freed */
	TRIM_BYTES = 2 << 20, /* less freed memory stays in the heap for the next request */
	IDLE_CHECK_MS = 1000, /* more is returned if no request has needed it for so long */
	TRIM_SHARE = 16,      /* above 1/n of the room it is returned before the next request */
};

static uint64_t excess(uint64_t bytes, uint64_t over)
{
	return bytes > over ? bytes - over : 0;
}

static uint64_t count_arena(struct worker *w)
{
	uint64_t bytes = arena_held_bytes(&w->shard);
	w->claim.counted_data_bytes = memory_data_bytes(&w->shard);
	shard_usage_set(&w->page->claim.arena_bytes, bytes);
	return bytes;
}

void claim_note_data(struct worker *w, uint64_t data_bytes)
{
	uint64_t counted = w->claim.counted_data_bytes;
	if (data_bytes > counted + COUNT_STEP_BYTES || data_bytes + COUNT_STEP_BYTES < counted)
		(void)count_arena(w);
}

/* A shard that has not seen the measurement has been idle since, or runs a request with a claim. */
static uint64_t other_arenas_when_measured(const struct worker *w)
{
	uint64_t bytes = 0;
	for (unsigned s = 0; s < w->shards; s++) {
		if (s == w->index)
			continue;
		const struct shardpage *page = w->peers[s].page;
		bool has_seen = page->usage.sample == w->budget_sample;
		bytes += has_seen ? page->claim.sampled_arena_bytes : page->claim.arena_bytes;
	}
	return bytes;
}

static uint64_t of_other_shards(const struct worker *w)
{
	uint64_t claimed = 0, arenas = 0;
	for (unsigned s = 0; s < w->shards; s++) {
		if (s == w->index)
			continue;
		claimed += w->peers[s].page->claim.bytes;
		arenas += w->peers[s].page->claim.arena_bytes;
	}
	return excess(claimed, w->claim.running_bytes) +
	       excess(arenas, w->claim.others_arena_bytes);
}

void claim_note_trim(struct worker *w)
{
	(void)count_arena(w);
}

uint64_t claim_take_released(struct worker *w)
{
	uint64_t arenas = 0;
	for (unsigned s = 0; s < w->shards; s++)
		arenas += s == w->index ? 0 : w->peers[s].page->claim.arena_bytes;
	const uint64_t released = excess(w->claim.others_arena_bytes, arenas);
	w->shard.node_ceiling += released;
	memory_spend(&w->shard, w->claim.released_bytes);
	w->claim.released_bytes = released;
	return released;
}

/* The growth of this shard's arena that its limits, which count used bytes, do not see. */
static uint64_t of_own_arena(const struct worker *w)
{
	const struct shard_claim *own = &w->page->claim;
	uint64_t used = arena_used_bytes(&w->shard), sampled = own->sampled_arena_bytes;
	return excess(own->arena_bytes, used > sampled ? used : sampled);
}

/* The memory that a shard holds for a committed WAL frame that is too long for its ring. */
static uint64_t of_long_frame(const struct worker *w, unsigned shard)
{
	const struct log_words *log =
		shard == w->index ? &w->page->log : &w->peers[shard].page->log;
	const uint64_t end = atomic_load_explicit(&log->long_end, memory_order_acquire);
	const uint64_t begin = atomic_load_explicit(&log->long_begin, memory_order_acquire);
	const uint64_t freed = shard == w->index
				       ? w->freed_long_frame
				       : atomic_load_explicit(&log->written, memory_order_acquire);
	return freed >= end ? 0 : excess(end, begin);
}

/* They outlive their requests' claims. One that the measurement has seen counts twice until it is
 * written. */
static uint64_t of_long_frames(const struct worker *w)
{
	uint64_t bytes = 0;
	for (unsigned s = 0; w->log && s < w->shards; s++)
		bytes += of_long_frame(w, s);
	return bytes;
}

/* The growth of proxies and other processes. A long request keeps its limits, while the proxies'
 * claims restart with each measurement. What they claimed before is in the latest measurement,
 * which is therefore read after the claims. */
static uint64_t outside_shards(const struct worker *w)
{
	uint64_t bytes = 0, sample = w->clock->memory.sample;
	for (unsigned slot = 0; slot < w->proxy_count; slot++) {
		const struct proxypage *page = w->proxypages[slot];
		bytes += page->claimed_sample >= sample ? page->claimed_bytes : 0;
	}
	return bytes + excess(w->clock->memory.outside_shards, w->claim.outside_bytes);
}

static struct worker *worker_of(struct shard *sh)
{
	return (struct worker *)(void *)((char *)sh - offsetof(struct worker, shard));
}

/* Not so for a peer's write, a part of a split write, or a command that frees memory. */
static bool may_abort(struct shard *sh)
{
	const struct exec *x = worker_of(sh)->running;
	if (!x || x->is_part)
		return false;
	uint32_t flags = exec_flags(x);
	return !(flags & CMD_FREES) || (flags & CMD_SCRIPT);
}

static uint64_t publish(struct shard *sh)
{
	struct worker *w = worker_of(sh);
	blob_note_recent(w, sh->account.claimed_bytes + sh->reply_bytes);
	shard_usage_set(&w->page->claim.bytes, sh->account.claimed_bytes);
	atomic_thread_fence(memory_order_seq_cst);
	return of_other_shards(w) + outside_shards(w) + of_own_arena(w) + of_long_frames(w);
}

void claim_restart(struct worker *w, uint64_t held_bytes, uint64_t shared_bytes,
		   uint64_t outside_bytes)
{
	/* A request that has just been loaded is not in the measurement yet. */
	uint64_t heap_bytes = excess(mem_used(), w->copies.cap + w->body.capacity);
	w->shard.account = (struct memory_account){ .heap_bytes = heap_bytes,
						    .held_bytes = held_bytes,
						    .shared_bytes = shared_bytes,
						    .claim = publish,
						    .may_abort = may_abort };
	w->claim.others_arena_bytes = other_arenas_when_measured(w);
	w->claim.released_bytes = 0;
	w->claim.outside_bytes = outside_bytes;
	shard_usage_set(&w->page->claim.sampled_arena_bytes, count_arena(w));
	/* What this worker has returned is room again, and covers no claim of another. */
	w->claim.running_bytes = excess(w->clock->memory.running, claim_returned_bytes(w));
	shard_usage_set(&w->page->claim.bytes, 0);
}

uint64_t claim_returned_bytes(const struct worker *w)
{
	return w->budget_sample <= w->claim.returned_sample ? w->claim.returned_bytes : 0;
}

/* A measurement that is under way may have seen the memory, too. */
static void trim(struct worker *w, uint64_t freed_bytes)
{
	mem_trim();
	if (freed_bytes > claim_returned_bytes(w))
		w->claim.returned_bytes = freed_bytes;
	w->claim.returned_sample = w->clock->memory.sample + 1;
}

/* A request may have used up the shard's half of the room. Small ones get half of what is left. */
static void divide_room(struct shard *sh)
{
	uint64_t limit = sh->node_ceiling + sh->account.shared_bytes;
	uint64_t shared = excess(limit, memory_taken_bytes(sh)) / 2;
	if (shared >= sh->account.shared_bytes)
		return;
	sh->node_ceiling = limit - shared;
	sh->account.shared_bytes = shared;
}

void claim_release(struct worker *w)
{
	struct memory_account *a = &w->shard.account;
	uint64_t used = mem_used(), freed = excess(mem_peak(), used);
	if (freed >= TRIM_BYTES && freed > memory_room(&w->shard) / TRIM_SHARE)
		trim(w, freed);
	blob_note_recent(w, a->claimed_bytes);
	divide_room(&w->shard);
	a->claimed_bytes = 0;
	(void)count_arena(w); /* it keeps the pages of what the request has written and deleted */
	usage_publish(w);     /* the data that the claim has covered */
	/* What stays in the heap is claimed until it is measured: watched keys for example, and
	 * freed memory that was not returned. */
	shard_usage_set(&w->page->claim.bytes, excess(mem_peak(), a->heap_bytes));
}

static bool is_heap_idle(struct worker *w)
{
	uint64_t now_ms = clock_mono_ms();
	if (now_ms - w->claim.idle_check_ms < IDLE_CHECK_MS)
		return false;
	w->claim.idle_check_ms = now_ms;
	return mem_take_idle_bytes() >= TRIM_BYTES;
}

void claim_tick(struct worker *w)
{
	if (w->shard.account.claimed_bytes != 0)
		claim_release(w); /* of work that is no request, such as a peer's write */
	uint64_t freed = excess(mem_peak(), mem_used());
	uint64_t spare = w->shard.rest.spare_bytes_max;
	if (is_heap_idle(w) || (freed >= TRIM_BYTES && freed > spare))
		trim(w, freed);
	mem_afford(spare);
	if (clock_mono_ms() - w->claim.recent_ms >= RECENT_MS)
		shard_usage_set(&w->page->claim.recent_bytes, w->shard.reply_bytes);
}
