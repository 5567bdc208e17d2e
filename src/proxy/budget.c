/* The node's memory, as the supervisor measured it last, against what clients want to send.
 * Commands for one shard are judged by their worker; here is what must be decided before anything
 * is published, or before bytes are read.
 *
 * A client can send hundreds of megabytes between two measurements. So the proxy books what its
 * heap, its slab and its large arguments have grown since, and reserves before it takes much more
 * (ipc/ledger.h). Small amounts are checked against the ledger as of this turn. */
#include "budget.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/ipc/ledger.h"
#include "bulkhead/ipc/searchpage.h"
#include "memory/memory.h"
#include "proxy.h"

enum {
	TRIM_TICKS = 10,
	IDLE_MS = 950, /* freed memory that nobody has needed for so long is returned */
	MEASURE_PATIENCE_MS = 2000, /* no client waits longer for a supervisor that is away */
	HEAP_TRIM_BYTES = 16 << 20, /* that were freed and are idle */
	CLAIM_BYTES_MIN = 1 << 20,  /* less is neither booked nor reserved */
	ROOMY_BYTES = 1 << 30,      /* more than small requests take between two measurements */
};

bool budget_is_tight(void)
{
	return node_memory_room(&proxy.clock->memory, NODE_TIGHT_PERCENT) < 0;
}

bool budget_is_full(void)
{
	return node_memory_room(&proxy.clock->memory, NODE_FULL_PERCENT) < 0;
}

/* ---- growth since the last measurement ---- */

static struct {
	struct ledger node;
	uint64_t sample, measured_bytes;
	uint64_t taken_bytes;  /* when it was noticed */
	uint64_t before_bytes; /* taken when no measurement was last seen under way */
	uint64_t unsure_bytes; /* taken during the last measurement, which may have missed them */
	uint64_t others_bytes; /* booked by other processes, as of this turn */
	bool is_calm;          /* until it has grown by CLAIM_BYTES_MIN, a step changes nothing */
} ledger;

void budget_init(void)
{
	ledger_join(&ledger.node, proxy.clock, LEDGER_FIRST_PROXY + proxy.slot,
		    &proxy.page->booked_bytes);
	budget_watch_holders();
}

void budget_watch_holders(void)
{
	struct ledger *l = &ledger.node;
	l->other_count = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++)
		ledger_watch(l, s, &proxy.shards[s].page->claim.booked_bytes);
	for (unsigned slot = 0; slot < proxy.page_count; slot++) {
		if (slot != proxy.slot)
			ledger_watch(l, LEDGER_FIRST_PROXY + slot,
				     &proxy.pages[slot]->booked_bytes);
	}
	if (proxy.search)
		ledger_watch(l, LEDGER_SEARCH, &proxy.search->booked_bytes);
}

static uint64_t own_growth(void)
{
	uint64_t sample = atomic_load_explicit(&proxy.clock->memory.sample, memory_order_acquire);
	/* An announced argument takes memory only as it arrives, maybe some measurements later. */
	uint64_t taken = mem_used() + slab_asked_bytes() + proxy.big_private - proxy.big_missing;
	if (sample != ledger.sample) {
		ledger.sample = sample;
		ledger.measured_bytes = ledger_measured(&ledger.node);
		ledger.taken_bytes = taken;
		ledger.unsure_bytes = taken > ledger.before_bytes ? taken - ledger.before_bytes : 0;
		ledger.others_bytes = 0;
		ledger.is_calm = false;
	}
	if (atomic_load_explicit(&proxy.clock->memory.begun, memory_order_acquire) == sample)
		ledger.before_bytes = taken;
	return taken > ledger.taken_bytes ? taken - ledger.taken_bytes : 0;
}

static uint64_t growth(void)
{
	uint64_t own = own_growth();
	return own + ledger.others_bytes;
}

static int64_t room_now(unsigned percent)
{
	return node_memory_room(&proxy.clock->memory, percent) - (int64_t)growth();
}

/* A node that is full of data is not crowded: its clients get their answers at once. */
static bool is_crowded(void)
{
	uint64_t transient =
		atomic_load_explicit(&proxy.clock->memory.transient, memory_order_relaxed);
	return room_now(NODE_FULL_PERCENT) < 0 &&
	       transient + growth() > budget_limit(POOL_TRANSIENT);
}

bool budget_is_above(unsigned percent)
{
	return room_now(percent) < 0;
}

void budget_step(void)
{
	uint64_t own = own_growth();
	bool is_much = own >= CLAIM_BYTES_MIN;
	if (!is_much && ledger.is_calm)
		return;
	ledger_book(&ledger.node, is_much ? ledger.measured_bytes + own : 0);
	const uint64_t booked = ledger_others(&ledger.node) + ledger.measured_bytes;
	const uint64_t used = proxy.clock->memory.used;
	ledger.others_bytes = booked > used ? booked - used : 0;
	proxy.is_crowded = is_crowded();
	ledger.is_calm =
		!is_much && !proxy.is_crowded && room_now(NODE_FULL_PERCENT) >= ROOMY_BYTES;
}

/* Others' bookings are left out, because no client is closed for memory that is only reserved. */
uint64_t budget_excess(void)
{
	uint64_t own = proxy.is_crowded ? own_growth() : 0;
	if (own < CLAIM_BYTES_MIN)
		return 0;
	int64_t room = node_memory_room(&proxy.clock->memory, 100) - (int64_t)own;
	return room < 0 ? (uint64_t)-room : 0;
}

uint64_t budget_overrun(void)
{
	int64_t room = node_memory_room(&proxy.clock->memory, NODE_FULL_PERCENT);
	return room < 0 ? (uint64_t)-room : 0;
}

/* ---- pools ---- */

static struct {
	uint64_t sample, since_ms;
	uint64_t bytes[POOL__COUNT];
} charges;

/* Returns the pool's charges since the last measurement. */
static uint64_t *charged(enum pool pool)
{
	uint64_t sample = atomic_load_explicit(&proxy.clock->memory.sample, memory_order_relaxed);
	if (sample != charges.sample || proxy.mono_ms - charges.since_ms > MEASURE_PATIENCE_MS) {
		charges.sample = sample;
		charges.since_ms = proxy.mono_ms;
		memset(charges.bytes, 0, sizeof(charges.bytes));
	}
	return &charges.bytes[pool];
}

void budget_charge(enum pool pool, uint64_t bytes)
{
	*charged(pool) += bytes;
}

static uint64_t own_part(const struct pool_rule *rule, uint64_t bytes)
{
	return rule->among == AMONG_PROXIES ? bytes / proxy_count_in_use() : bytes;
}

uint64_t budget_limit(enum pool pool)
{
	uint64_t node = atomic_load_explicit(&proxy.clock->memory.limit, memory_order_relaxed);
	return pool_limit(pool, own_part(pool_rule(pool), node));
}

static bool reserve(unsigned percent, uint64_t bytes)
{
	const uint64_t own = own_growth();
	ledger.is_calm = false; /* the next step ends the reservation */
	return ledger_reserve(&ledger.node, percent, ledger.measured_bytes + own + bytes);
}

/* Not inlined, so that the common case of budget_allows() stays short. */
__attribute__((noinline)) static bool fits_free_memory(const struct pool_rule *rule, uint64_t bytes)
{
	if (rule->counts == COUNTS_ALL_GROWTH) {
		const uint64_t own = own_growth();
		if (own + ledger.unsure_bytes + bytes < CLAIM_BYTES_MIN)
			return true;
		budget_step(); /* one message may go to thousands of clients in this turn */
	}
	int64_t room = node_memory_room(&proxy.clock->memory, rule->percent);
	if (rule->counts != COUNTS_CHARGES)
		room -= (int64_t)growth();
	if (rule->counts == COUNTS_ALL_GROWTH)
		room -= (int64_t)ledger.unsure_bytes;
	return room >= 0 && bytes <= own_part(rule, (uint64_t)room / rule->free_share);
}

bool budget_would_allow(enum pool pool, uint64_t bytes)
{
	const struct pool_rule *rule = pool_rule(pool);
	if (rule->counts == COUNTS_CHARGES)
		bytes += *charged(pool);
	if (rule->exempt_bytes != 0 && bytes <= rule->exempt_bytes)
		return true;
	return bytes <= budget_limit(pool) &&
	       (rule->free_share == 0 || fits_free_memory(rule, bytes));
}

bool budget_allows(enum pool pool, uint64_t bytes)
{
	const struct pool_rule *rule = pool_rule(pool);
	/* The other pools limit memory that is in use already, or arrives over many turns. */
	const bool is_taken_now = rule->free_share == 1 && rule->counts != COUNTS_CHARGES;
	if (!budget_would_allow(pool, bytes))
		return false;
	return !is_taken_now || bytes < CLAIM_BYTES_MIN || bytes <= rule->exempt_bytes ||
	       reserve(rule->percent, bytes);
}

void budget_count_subscriptions(int64_t bytes)
{
	static uint64_t sum; /* the page may hold a predecessor's */
	sum += (uint64_t)bytes;
	store_if_changed(&proxy.page->subscription_bytes, sum);
}

uint64_t budget_subscription_bytes(void)
{
	uint64_t bytes = 0;
	for (unsigned i = 0; i < proxy.page_count; i++)
		bytes += proxy.pages[i]->subscription_bytes;
	return bytes;
}

/* ---- writes ---- */

/* A shard's PRESSURE_OOM is stale if another shard has freed memory since. */
static bool is_over_maxmemory(void)
{
	uint64_t bytes = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++)
		bytes += proxy.shards[s].page->usage.data_bytes;
	return bytes + searchpage_charge(proxy.search, bytes) > proxy.settings.maxmemory;
}

bool budget_awaits_release(uint32_t flags)
{
	return (flags & CMD_FREES) && proxy.settings.maxmemory != 0 &&
	       proxy.settings.maxmemory_policy == POLICY_NOEVICTION && is_over_maxmemory();
}

static bool is_evicting(void)
{
	bool can_evict = settings_is_cache(&proxy.settings);
	for (unsigned s = 0; s < proxy.shard_count && !can_evict; s++)
		can_evict = proxy.shards[s].page->usage.evictable_keys != 0;
	return can_evict && !proxy.clock->memory.is_stuck;
}

/* This proxy's own growth is left out: it may be the very request that would wait. */
bool budget_awaits_eviction(void)
{
	return proxy.settings.maxmemory_policy != POLICY_NOEVICTION &&
	       node_memory_room(&proxy.clock->memory, NODE_FULL_PERCENT) <
		       (int64_t)ledger.others_bytes &&
	       is_evicting();
}

const char *budget_refusal(const struct shardpage *page, uint32_t flags, uint64_t bytes)
{
	int64_t room = node_memory_room(&proxy.clock->memory, NODE_FULL_PERCENT);
	uint32_t pressure = atomic_load_explicit(&page->pressure, memory_order_relaxed);
	const char *read_only = (flags & CMD_WRITE) ? clockpage_write_refusal(proxy.clock) : NULL;
	if (read_only)
		return read_only;
	const char *refusal = (flags & CMD_WRITE) ? exec_log_refusal(page) : NULL;
	if (refusal || !(flags & CMD_WRITE) || (flags & CMD_FREES))
		return refusal;
	if (room < NODE_SMALL_WRITE_BYTES && is_evicting())
		room = NODE_SMALL_WRITE_BYTES;
	if (!(flags & CMD_DENYOOM))
		return room < 0 ? ERR_OOM_NODE : NULL;
	if ((pressure & PRESSURE_OOM) && is_over_maxmemory())
		return ERR_OOM;
	if ((pressure & PRESSURE_NODE) || room < 0 || bytes > (uint64_t)room)
		return ERR_OOM_NODE;
	return (pressure & PRESSURE_FULL) ? ERR_OOM_ARENA : NULL;
}

/* ---- returning memory ---- */

/* The allocator keeps freed memory for the next one; when many buffers have gone, the node may need
 * it elsewhere. */
static void return_heap(bool checks_idle)
{
	uint64_t freed = mem_peak() > mem_used() ? mem_peak() - mem_used() : 0;
	bool is_urgent =
		freed >= (budget_is_tight() ? CLAIM_BYTES_MIN : budget_limit(POOL_PROXY_FREED));
	bool is_much = freed > pool_rule(POOL_PROXY_SPARE)->bytes_max;
	if (is_urgent || (checks_idle && (mem_take_idle_bytes() >= HEAP_TRIM_BYTES || is_much)))
		mem_trim();
}

static uint64_t spare_bytes_max(void)
{
	return budget_is_tight() ? 0 : budget_limit(POOL_PROXY_SPARE);
}

void budget_cron(void)
{
	static unsigned ticks;
	static uint64_t checked_ms;
	bool checks_idle = proxy.mono_ms - checked_ms >= IDLE_MS;
	if (checks_idle)
		checked_ms = proxy.mono_ms;
	return_heap(checks_idle);
	mem_afford(spare_bytes_max());
	budget_count_subscriptions(0);
	slab_limit_spares(spare_bytes_max());
	if (checks_idle)
		slab_release_idle_spares();
	if (!budget_is_tight() && slab_freed_bytes() < budget_limit(POOL_PROXY_FREED))
		ticks = 0;
	else if (ticks++ % TRIM_TICKS == 0)
		slab_trim();
}
