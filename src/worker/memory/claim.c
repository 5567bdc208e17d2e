/* A worker books its memory at the last measurement, plus what it has grown by, plus the *claim* of
 * the running request (ipc/ledger.h).
 *
 * Small requests claim nothing while they stay below node_ceiling. Their growth is booked after
 * each LEDGER_STEP_BYTES, and the ceiling is then lowered by what other processes have booked. So
 * the workers together pass a line by at most one step and one small request each.
 */

#include <sys/param.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/list.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/command/transaction.h"
#include "bulkhead/ipc/searchpage.h"
#include "bulkhead/log/buffer.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "request/request.h"
#include "worker.h"

enum {
	RECENT_MS = 1000,     /* in which the arena returns the pages that a request has freed */
	TRIM_BYTES = 2 << 20, /* less freed memory stays in the heap for the next request */
	IDLE_CHECK_MS = 1000, /* more is returned if no request has needed it for so long */
	TRIM_SHARE = 16,      /* above 1/n of the room it is returned before the next request */
};

static uint64_t count_arena(struct worker *w)
{
	uint64_t bytes = arena_held_bytes(&w->shard);
	w->claim.counted_data_bytes = memory_data_bytes(&w->shard);
	store_if_changed(&w->page->claim.arena_bytes, bytes);
	return bytes;
}

void claim_init(struct worker *w)
{
	struct ledger *l = &w->claim.ledger;
	ledger_join(l, w->clock, w->index, &w->page->claim.booked_bytes);
	for (unsigned s = 0; s < w->shards; s++) {
		if (s != w->index)
			ledger_watch(l, s, &w->peers[s].page->claim.booked_bytes);
	}
	for (unsigned slot = 0; slot < w->proxy_count; slot++)
		ledger_watch(l, LEDGER_FIRST_PROXY + slot, &w->proxypages[slot]->booked_bytes);
	if (w->search_page)
		ledger_watch(l, LEDGER_SEARCH, &w->search_page->booked_bytes);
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

void claim_note_trim(struct worker *w)
{
	(void)count_arena(w);
}

uint64_t claim_take_released(struct worker *w)
{
	uint64_t arenas = 0;
	for (unsigned s = 0; s < w->shards; s++)
		arenas += s == w->index ? 0 : w->peers[s].page->claim.arena_bytes;
	const uint64_t released = num_excess(w->claim.others_arena_bytes, arenas);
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
	return num_excess(own->arena_bytes, used > sampled ? used : sampled);
}

static uint64_t long_frame_bytes(const struct worker *w)
{
	const struct log_words *log = &w->page->log;
	return !w->log || w->freed_long_frame >= log->long_end
		       ? 0
		       : num_excess(log->long_end, log->long_begin);
}

/* Returns the memory of a committed WAL frame that is too long for the ring. It outlives its
 * request's claim, and counts twice if the measurement has seen it. */
static uint64_t of_long_frame(const struct worker *w)
{
	const uint64_t bytes = long_frame_bytes(w);
	return bytes > 0 && !wal_is_long_frame_spilled(w->page) ? bytes : 0;
}

/* Returns the bytes in the WAL's ring that wait for the disk. */
static uint64_t of_wal(const struct worker *w)
{
	const struct log_words *log = &w->page->log;
	return w->log ? num_excess(log->end, log->written + long_frame_bytes(w)) : 0;
}

static uint64_t of_feed(const struct worker *w)
{
	return num_excess(w->page->feed.tail.end, w->page->feed.begin);
}

/* Returns the growth of the shardpage since the measurement. */
static uint64_t of_page(const struct worker *w)
{
	return of_long_frame(w) + num_excess(of_wal(w) + of_feed(w), w->claim.buffer_bytes);
}

static uint64_t growth(const struct worker *w)
{
	const struct shard_claim *own = &w->page->claim;
	return num_excess(own->arena_bytes, own->sampled_arena_bytes) + of_page(w) +
	       MAX(w->shard.account.claimed_bytes, w->claim.kept_bytes);
}

static void book(struct worker *w)
{
	struct claim *c = &w->claim;
	const uint64_t wal_bytes = of_wal(w);
	const uint64_t wal_max = pool_limit(POOL_TIGHT_WAL, w->shard.node_part_bytes);
	c->booked_growth = growth(w);
	ledger_book(&c->ledger, c->booked_growth + c->missed_bytes < LEDGER_STEP_BYTES
					? 0
					: c->measured_bytes + c->booked_growth);
	store_if_changed(&w->page->claim.loan_bytes,
			 MIN(wal_bytes, wal_max) + of_feed(w) + c->copier_bytes);
}

/* Returns how much of the room at the measurement is gone, apart from memory_taken_bytes(). */
static uint64_t taken_elsewhere(const struct worker *w)
{
	return num_excess(ledger_others(&w->claim.ledger), w->claim.others_bytes) +
	       of_own_arena(w) + of_page(w);
}

/* Lowers node_ceiling until `shared_bytes` of the room need a claim. */
static void share_room(struct shard *sh, uint64_t shared_bytes)
{
	const uint64_t before = sh->node_ceiling;
	memory_spend(sh, num_excess(shared_bytes, sh->account.shared_bytes));
	sh->account.shared_bytes += before - sh->node_ceiling;
}

static bool differs_by_a_step(uint64_t a, uint64_t b)
{
	return a >= b + LEDGER_STEP_BYTES || b >= a + LEDGER_STEP_BYTES;
}

void claim_note_growth(struct worker *w)
{
	if (differs_by_a_step(memory_data_bytes(&w->shard), w->claim.counted_data_bytes))
		(void)count_arena(w);
	if (w->shard.node_ceiling == 0 || w->usage.is_roomy ||
	    !differs_by_a_step(growth(w), w->claim.booked_growth))
		return;
	book(w);
	share_room(&w->shard, taken_elsewhere(w));
}

bool claim_spare_step(struct worker *w)
{
	(void)count_arena(w);
	const uint64_t bytes = w->claim.measured_bytes + growth(w) + LEDGER_STEP_BYTES;
	return ledger_reserve(&w->claim.ledger, NODE_TIGHT_PERCENT, bytes);
}

/* Not so for a peer's write, a part of a split write, or a command that frees memory. */
static bool may_abort(struct shard *sh)
{
	const struct exec *x = list_container(sh, struct worker, shard)->running;
	if (!x || x->is_part)
		return false;
	uint32_t flags = exec_flags(x);
	return !(flags & CMD_FREES) || (flags & (CMD_SCRIPT | CMD_PER_ELEMENT));
}

static uint64_t publish(struct shard *sh)
{
	struct worker *w = list_container(sh, struct worker, shard);
	blob_note_recent(w, sh->account.claimed_bytes + sh->reply_bytes);
	book(w);
	return taken_elsewhere(w);
}

/* The worker's books say where the measurement differs. They only estimate the shardpage and the
 * heap, so the correction is limited to what has certainly been returned or taken. */
int64_t claim_correction(const struct worker *w)
{
	const struct claim *c = &w->claim;
	const struct shard_claim *own = &w->page->claim;
	if (w->budget_sample > c->unsure_sample)
		return 0;
	const uint64_t measured = ledger_measured(&c->ledger),
		       booked = c->measured_bytes + growth(w);
	const uint64_t taken = num_excess(own->arena_bytes, own->sampled_arena_bytes) +
			       num_excess(mem_used(), w->shard.account.heap_bytes);
	return (int64_t)MIN(num_excess(booked, measured), taken) -
	       (int64_t)MIN(num_excess(measured, booked), c->returned_bytes);
}

void claim_restart(struct worker *w, int64_t correction, uint64_t held_bytes, uint64_t shared_bytes)
{
	const uint64_t measured = ledger_measured(&w->claim.ledger);
	/* A request that has just been loaded is not in the measurement yet. */
	uint64_t heap_bytes = num_excess(mem_used(), w->copies.cap + w->body.capacity);
	w->shard.account = (struct memory_account){ .heap_bytes = heap_bytes,
						    .held_bytes = held_bytes,
						    .shared_bytes = shared_bytes,
						    .node_bytes = w->clock->memory.limit,
						    .claim = publish,
						    .may_abort = may_abort };
	w->claim.others_arena_bytes = other_arenas_when_measured(w);
	w->claim.released_bytes = w->claim.kept_bytes = 0;
	w->claim.measured_bytes = (uint64_t)MAX((int64_t)measured + correction, 0);
	w->claim.missed_bytes = (uint64_t)MAX(correction, 0);
	if (w->budget_sample >= w->claim.unsure_sample)
		w->claim.returned_bytes = 0;
	w->claim.others_bytes = num_excess(w->clock->memory.used, measured);
	w->claim.buffer_bytes = of_wal(w) + of_feed(w);
	store_if_changed(&w->page->claim.sampled_arena_bytes, count_arena(w));
	book(w);
}

static void trim(struct worker *w, uint64_t freed_bytes)
{
	mem_trim();
	w->claim.returned_bytes = MAX(w->claim.returned_bytes, freed_bytes);
	w->claim.unsure_sample = w->clock->memory.begun;
}

/* A request may have used up the shard's half of the room. Small ones get half of what is left. */
static void divide_room(struct shard *sh)
{
	uint64_t limit = sh->node_ceiling + sh->account.shared_bytes;
	uint64_t shared = num_excess(limit, memory_taken_bytes(sh)) / 2;
	if (shared >= sh->account.shared_bytes)
		return;
	sh->node_ceiling = limit - shared;
	sh->account.shared_bytes = shared;
}

void claim_release(struct worker *w)
{
	struct memory_account *a = &w->shard.account;
	uint64_t used = mem_used(), freed = num_excess(mem_peak(), used);
	if (freed >= TRIM_BYTES && freed > memory_room(&w->shard) / TRIM_SHARE)
		trim(w, freed);
	w->claim.unsure_sample = w->clock->memory.begun;
	blob_note_recent(w, a->claimed_bytes);
	divide_room(&w->shard);
	a->claimed_bytes = 0;
	(void)count_arena(w); /* it keeps the pages of what the request has written and deleted */
	usage_publish(w);     /* the data that the claim has covered */
	/* What stays in the heap is claimed until it is measured: watched keys for example, and
	 * freed memory that was not returned. */
	w->claim.kept_bytes = num_excess(mem_peak(), a->heap_bytes);
	book(w);
	share_room(&w->shard, taken_elsewhere(w));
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
	uint64_t freed = num_excess(mem_peak(), mem_used());
	uint64_t spare = w->shard.rest.spare_bytes_max;
	if (is_heap_idle(w) || (freed >= TRIM_BYTES && freed > spare))
		trim(w, freed);
	mem_afford(spare);
	if (clock_mono_ms() - w->claim.recent_ms >= RECENT_MS)
		store_if_changed(&w->page->claim.recent_bytes, w->shard.reply_bytes);
}
