/* The node's memory, as the supervisor measured it last, against what clients want to send.
 * Commands for one shard are judged by their worker; here is what must be decided before anything
 * is published, or before bytes are read.
 *
 * A client can send hundreds of megabytes between two measurements. So the proxy adds what its
 * heap, its slab and its large arguments have grown since, and what other processes claim (ADR
 * 62). */
#include "budget.h"

#include "bulkhead/base/mem.h"
#include "bulkhead/command/exec.h"
#include "memory/slab.h"
#include "proxy.h"

enum {
	ARGUMENT_COPIES = 2,
	TRIM_TICKS = 10,
	IDLE_MS = 950, /* freed memory that nobody has needed for so long is returned */
	MEASURE_PATIENCE_MS = 2000,  /* no client waits longer for a supervisor that is away */
	CLIENT_SHARE = 32,           /* of node-memory: unread replies of one client */
	READ_AHEAD_SHARE = 8,        /* of the free node-memory: input of one suspended client */
	HEAP_TRIM_BYTES = 16 << 20,  /* that were freed and are idle */
	SPARE_BYTES_MAX = 256 << 20, /* of slab blocks that keep their memory; of the heap too */
	ARGUMENT_SMALL = 1 << 20,    /* up to here received even when memory is full */
	CLAIM_BYTES_MIN = 1 << 20,   /* a proxy that has grown less neither tells nor asks others */
	SUBSCRIPTION_SHARE = 8,      /* of a cache's node-memory: all subscriptions */
	/* A generous estimate of what a write takes: slab, request, arena, undo, WAL frame and
	 * buffer, and deltas for peers. */
	PART_COPIES = 8,
	PART_ARGUMENT_BYTES = 512,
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
	uint64_t sample;
	uint64_t taken_bytes;  /* when it was noticed */
	uint64_t before_bytes; /* taken when no measurement was last seen under way */
	uint64_t unsure_bytes; /* taken during the last measurement, which may have missed them */
	uint64_t others_bytes; /* claimed by other processes, as of this turn */
	bool is_calm;          /* until it has grown by CLAIM_BYTES_MIN, a step changes nothing */
} ledger;

static uint64_t own_growth(void)
{
	uint64_t sample = atomic_load_explicit(&proxy.clock->memory.sample, memory_order_acquire);
	/* An announced argument takes memory only as it arrives, maybe some measurements later. */
	uint64_t taken = mem_used() + slab_asked_bytes() + proxy.big_private - proxy.big_missing;
	if (sample != ledger.sample) {
		ledger.sample = sample;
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
	       transient + growth() > budget_node_bytes() / CLIENT_SHARE;
}

static uint64_t arena_growth(const struct shardpage *page)
{
	uint64_t now = page->claim.arena_bytes, sampled = page->claim.sampled_arena_bytes;
	return page->usage.sample == ledger.sample && now > sampled ? now - sampled : 0;
}

static uint64_t others_claims(void)
{
	uint64_t bytes = 0, arenas = 0, running = proxy.clock->memory.running;
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		bytes += proxy.shards[s].page->claim.bytes;
		arenas += arena_growth(proxy.shards[s].page);
	}
	bytes = arenas + (bytes > running ? bytes - running : 0);
	for (unsigned i = 0; i < proxy.page_count; i++) {
		const struct proxypage *page = proxy.pages[i];
		if (proxy.page_slot[i] != proxy.slot && page->claimed_sample == ledger.sample)
			bytes += page->claimed_bytes;
	}
	return bytes;
}

void budget_step(void)
{
	uint64_t own = own_growth();
	bool is_much = own >= CLAIM_BYTES_MIN;
	if (!is_much && ledger.is_calm)
		return;
	shard_usage_set(&proxy.page->claimed_bytes, is_much ? own : 0);
	shard_usage_set(&proxy.page->claimed_sample, ledger.sample);
	ledger.others_bytes = is_much ? others_claims() : 0;
	proxy.is_crowded = is_crowded();
	ledger.is_calm =
		!is_much && !proxy.is_crowded && room_now(NODE_FULL_PERCENT) >= CLAIM_BYTES_MIN;
}

bool budget_allows_holding(uint64_t bytes)
{
	return bytes <= ARGUMENT_SMALL || room_now(NODE_FULL_PERCENT) >= (int64_t)bytes;
}

bool budget_allows_parts(uint64_t bytes, uint64_t arguments)
{
	uint64_t cost = PART_COPIES * bytes + PART_ARGUMENT_BYTES * arguments;
	return cost <= PART_COPIES * NODE_SMALL_WRITE_BYTES ||
	       room_now(NODE_FULL_PERCENT) >= (int64_t)cost;
}

/* Others' claims are left out, because a claim may be in the measurement already. */
uint64_t budget_excess(void)
{
	uint64_t own = proxy.is_crowded ? own_growth() : 0;
	if (own < CLAIM_BYTES_MIN)
		return 0;
	int64_t room = node_memory_room(&proxy.clock->memory, 100) - (int64_t)own;
	return room < 0 ? (uint64_t)-room : 0;
}

/* Messages fill the node to the last percent, so what may have been missed counts, at the risk of
 * counting it twice. */
bool budget_allows_push(uint64_t bytes, unsigned percent)
{
	uint64_t own = own_growth();
	if (own + ledger.unsure_bytes + bytes < CLAIM_BYTES_MIN)
		return true;
	budget_step(); /* one message may go to thousands of clients in this turn */
	int64_t room = room_now(percent);
	return room >= (int64_t)(bytes + ledger.unsure_bytes);
}

/* Shards keep subscriptions in their arenas, where they displace keys. */
bool budget_allows_subscriptions(uint64_t bytes)
{
	uint64_t all = bytes, limit = budget_node_bytes() / SUBSCRIPTION_SHARE;
	if (room_now(NODE_FULL_PERCENT) < (int64_t)bytes)
		return false;
	if (limit == 0 || proxy.settings.maxmemory_policy == POLICY_NOEVICTION)
		return true;
	for (unsigned i = 0; i < proxy.page_count; i++)
		all += proxy.pages[i]->subscription_bytes;
	return all <= limit;
}

void budget_count_subscriptions(int64_t bytes)
{
	static uint64_t sum; /* the page may hold a predecessor's */
	sum += (uint64_t)bytes;
	shard_usage_set(&proxy.page->subscription_bytes, sum);
}

/* ---- replies ---- */

static uint64_t spent, long_replies, spent_sample; /* since that measurement */
static uint64_t spent_since_ms;

/* In front of each look at `spent`. */
static void forget_measured(void)
{
	uint64_t sample = atomic_load_explicit(&proxy.clock->memory.sample, memory_order_relaxed);
	bool is_late = proxy.mono_ms - spent_since_ms > MEASURE_PATIENCE_MS;
	if (sample == spent_sample && !is_late)
		return;
	spent_sample = sample;
	spent_since_ms = proxy.mono_ms;
	spent = 0;
	long_replies = 0;
}

bool budget_allows_output(uint64_t bytes)
{
	int64_t room = node_memory_room(&proxy.clock->memory, NODE_FULL_PERCENT);
	forget_measured();
	return room >= 0 && spent + bytes <= (uint64_t)room;
}

void budget_spend(uint64_t bytes)
{
	forget_measured();
	spent += bytes;
}

uint64_t budget_client_bytes(void)
{
	int64_t room = node_memory_room(&proxy.clock->memory, NODE_FULL_PERCENT);
	uint64_t share = budget_node_bytes() / CLIENT_SHARE;
	if (room == INT64_MAX)
		return UINT64_MAX;
	if (room < 0)
		return 0;
	return share < (uint64_t)room / 2 ? share : (uint64_t)room / 2;
}

bool budget_allows_reading_ahead(uint64_t bytes)
{
	const int64_t room = room_now(NODE_FULL_PERCENT);
	return !proxy.is_crowded && room > 0 && bytes < (uint64_t)room / READ_AHEAD_SHARE &&
	       bytes < proxy.settings.client_query_buffer_limit / 2;
}

void budget_note_reply(uint64_t bytes)
{
	forget_measured();
	if (bytes >= BUDGET_LONG_REPLY)
		long_replies += bytes;
}

/* A worker counts what it answers as taken until the next measurement, and refuses what goes beyond
 * half of the room; other proxies ask it, too. */
bool budget_allows_replies(uint64_t bytes)
{
	int64_t room = node_memory_room(&proxy.clock->memory, NODE_FULL_PERCENT);
	forget_measured();
	/* Without any room it is not for us to say: one at a time is asked for. */
	if (long_replies == 0 && bytes == 0)
		return true;
	return room >= 0 && long_replies + bytes <= (uint64_t)room / 4 / proxy_count_in_use();
}

uint64_t budget_node_bytes(void)
{
	return atomic_load_explicit(&proxy.clock->memory.limit, memory_order_relaxed);
}

uint64_t budget_overrun(void)
{
	int64_t room = node_memory_room(&proxy.clock->memory, NODE_FULL_PERCENT);
	return room < 0 ? (uint64_t)-room : 0;
}

bool budget_allows_argument(uint64_t bytes)
{
	int64_t room = node_memory_room(&proxy.clock->memory, NODE_FULL_PERCENT);
	return bytes <= ARGUMENT_SMALL || (room >= 0 && ARGUMENT_COPIES * bytes <= (uint64_t)room);
}

/* A shard's PRESSURE_OOM is stale if another shard has freed memory since. */
static bool is_over_maxmemory(void)
{
	uint64_t bytes = 0;
	for (unsigned s = 0; s < proxy.shard_count; s++)
		bytes += proxy.shards[s].page->usage.data_bytes;
	return bytes > proxy.settings.maxmemory;
}

bool budget_awaits_release(uint32_t flags)
{
	return (flags & CMD_FREES) && proxy.settings.maxmemory != 0 &&
	       proxy.settings.maxmemory_policy == POLICY_NOEVICTION && is_over_maxmemory();
}

static bool is_evicting(void)
{
	return settings_is_cache(&proxy.settings) &&
	       !atomic_load_explicit(&proxy.clock->memory.is_stuck, memory_order_relaxed);
}

bool budget_awaits_eviction(void)
{
	return is_evicting() && budget_is_full();
}

const char *budget_refusal(const struct shardpage *page, uint32_t flags, uint64_t bytes)
{
	int64_t room = node_memory_room(&proxy.clock->memory, NODE_FULL_PERCENT);
	uint32_t pressure = atomic_load_explicit(&page->pressure, memory_order_relaxed);
	if ((flags & CMD_WRITE) && proxy.clock->leaving_since_ms != 0)
		return ERR_NOT_A_MEMBER;
	const char *refusal = (flags & CMD_WRITE) ? exec_log_refusal(page) : NULL;
	if (refusal || !(flags & CMD_WRITE) || (flags & CMD_FREES))
		return refusal;
	if (is_evicting() && room < NODE_SMALL_WRITE_BYTES)
		room = NODE_SMALL_WRITE_BYTES;
	if (!(flags & CMD_DENYOOM))
		return room < 0 ? ERR_OOM_NODE : NULL;
	if ((pressure & PRESSURE_OOM) && is_over_maxmemory())
		return ERR_OOM;
	if ((pressure & PRESSURE_NODE) || room < 0 || bytes > (uint64_t)room)
		return ERR_OOM_NODE;
	return (pressure & PRESSURE_FULL) ? ERR_OOM_ARENA : NULL;
}

/* The allocator keeps freed memory for the next one; when many buffers have gone, the node may need
 * it elsewhere. */
static void return_heap(bool checks_idle)
{
	uint64_t share = budget_node_bytes() / CLIENT_SHARE;
	uint64_t freed = mem_peak() > mem_used() ? mem_peak() - mem_used() : 0;
	bool is_urgent = share != 0 && freed >= (budget_is_tight() ? CLAIM_BYTES_MIN : share);
	if (is_urgent ||
	    (checks_idle && (mem_take_idle_bytes() >= HEAP_TRIM_BYTES || freed > SPARE_BYTES_MAX)))
		mem_trim();
}

static uint64_t spare_bytes_max(void)
{
	uint64_t share = budget_node_bytes() / CLIENT_SHARE / proxy_count_in_use();
	if (budget_is_tight())
		return 0;
	return share != 0 && share < SPARE_BYTES_MAX ? share : SPARE_BYTES_MAX;
}

void budget_cron(void)
{
	static unsigned ticks;
	static uint64_t checked_ms;
	uint64_t share = budget_node_bytes() / CLIENT_SHARE;
	bool checks_idle = proxy.mono_ms - checked_ms >= IDLE_MS;
	if (checks_idle)
		checked_ms = proxy.mono_ms;
	return_heap(checks_idle);
	mem_afford(spare_bytes_max());
	budget_count_subscriptions(0);
	slab_limit_spares(spare_bytes_max());
	if (checks_idle)
		slab_release_idle_spares();
	if (!budget_is_tight() && (share == 0 || slab_freed_bytes() < share))
		ticks = 0;
	else if (ticks++ % TRIM_TICKS == 0)
		slab_trim();
}
