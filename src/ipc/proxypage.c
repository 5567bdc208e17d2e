/* The bakery: a total order of the operations over several shards, without a lock, whatever dies.
 *
 * Proxies take tickets, workers decide when everything up to a key is in their rings. Three pairs
 * of barriers carry it:
 *
 *  proxy with proxy: each stores its intent (and earlier its ticket), fences, and reads all
 *  tickets. So of two tickets taken at the same time at least one taker has seen the other, or both
 *  are equal and the slot decides; and a ticket is never below the intent announced for it.
 *
 *  proxy with worker, before publication: bakery_begin() stores the intent, fences, then reads the
 *  tickets. bakery_settled() fences, then reads the intents; the worker has learnt of `key` from a
 *  ring, so the ticket inside was stored before that fence. If the proxy's fence is the later one,
 *  its ticket comes out larger than `key` and is of no concern. If the worker's is the later one,
 *  it sees the intent.
 *
 *  proxy with worker, after publication: bakery_end() releases intent = 0 after all tails; a worker
 *  that acquires this 0 sees the tails.
 *
 * The ticket is released before any tail, so whoever reads a key in a ring finds bakery_bound() at
 * or above it. bakery_sent() releases last_multi after the tail, so a single request stamped with
 * bakery_horizon() names only keys that are in the rings or about to be found by bakery_settled().
 */
#include "bulkhead/base/clock.h"
#include "bulkhead/base/panic.h"
#include "bulkhead/ipc/proxypage.h"

static const _Atomic uint64_t no_limit = BAKERY_TICKET_MAX;
const _Atomic uint64_t *bakery_limit = &no_limit;

static uint64_t ticket_max(const struct proxypage *const *pages, unsigned n)
{
	uint64_t max = 0;

	for (unsigned i = 0; i < n; i++) {
		uint64_t ticket = bakery_ticket(pages[i]);

		max = ticket > max ? ticket : max;
	}
	return max;
}

static uint64_t next_ticket(const struct proxypage *const *pages, unsigned n, uint64_t floor)
{
	uint64_t max = ticket_max(pages, n);
	uint64_t limit = atomic_load_explicit(bakery_limit, memory_order_acquire);

	max = max > floor ? max : floor;
	return max < limit ? max + 1 : limit;
}

bool bakery_is_exhausted(const struct proxypage *const *pages, unsigned n, uint64_t floor)
{
	return next_ticket(pages, n, floor) >=
	       atomic_load_explicit(bakery_limit, memory_order_acquire);
}

void proxypage_own(struct proxypage *page, uint32_t slot)
{
	BH_ASSERT(slot < BH_PROXIES_MAX);
	BH_ASSERT(page->magic == 0 || (page->magic == PROXYPAGE_MAGIC && page->slot == slot));
	page->abi = BH_ABI;
	page->slot = slot;
	page->magic = PROXYPAGE_MAGIC;
	atomic_store_explicit(&page->intent, 0, memory_order_release);
	atomic_store(&page->is_idle, false);
	sleep_word_end(&page->sleep);
}

/* A death between the two stores of the ticket leaves an intent without a ticket, or with one that
 * is not smaller: in both cases void_from = intent covers everything that this publication can have
 * stored. */
uint64_t bakery_begin(struct proxypage *own, const struct proxypage *const *pages, unsigned n,
		      uint64_t floor)
{
	uint64_t ticket;

	BH_ASSERT(atomic_load_explicit(&own->intent, memory_order_relaxed) == 0);
	atomic_store_explicit(&own->intent, next_ticket(pages, n, floor), memory_order_relaxed);
	atomic_thread_fence(memory_order_seq_cst);
	ticket = next_ticket(pages, n, floor);
	FAULT_POINT("ticket.drawn");
	atomic_store_explicit(&own->ticket, ticket, memory_order_release);
	FAULT_POINT("ticket.published");
	return bakery_key(ticket, own->slot);
}

void bakery_sent(struct proxypage *own, unsigned shard, uint64_t key)
{
	atomic_store_explicit(&own->last_multi[shard], key, memory_order_release);
}

void bakery_end(struct proxypage *own)
{
	atomic_store_explicit(&own->intent, 0, memory_order_release);
}

bool bakery_settled(const struct proxypage *const *pages, unsigned n, uint64_t live, uint64_t key,
		    unsigned *ret_slot)
{
	atomic_thread_fence(memory_order_seq_cst);
	for (unsigned i = 0; i < n; i++) {
		if (!(live >> i & 1))
			continue;

		uint64_t intent = atomic_load_explicit(&pages[i]->intent, memory_order_acquire);

		if (intent != 0 && bakery_key(intent, i) <= key) {
			*ret_slot = i;
			return false;
		}
	}
	return true;
}

bool proxypage_is_paused(const struct proxypage *const *pages, unsigned n)
{
	uint64_t until = 0;

	for (unsigned i = 0; i < n; i++) {
		uint64_t ms = atomic_load_explicit(&pages[i]->pause_until_ms, memory_order_relaxed);

		until = ms > until ? ms : until;
	}
	return until != 0 && clock_mono_ms() < until;
}

uint64_t bakery_bound(const struct proxypage *const *pages, unsigned n)
{
	return bakery_key(ticket_max(pages, n), UINT8_MAX);
}
