/* When a worker evicts for the node. Shard 1 is only a page with published figures. */
#include "memory/eviction.h"

#include "bulkhead/base/clock.h"
#include "bulkhead/store/memory.h"
#include "worker.h"

#include "test_keyspace.h"

enum { KEYS = 1000, OTHER_BYTES = 64 << 20, PLENTY_US = 60 * 1000000 };

static struct store store;
static struct shardpage other;
static struct worker w;

static void open_worker(void)
{
	char name[32];
	keys_open(&store);
	store.sh.policy = EVICT_ALLKEYS_LRU;
	for (unsigned i = 0; i < KEYS; i++) {
		snprintf(name, sizeof(name), "key:%u", i);
		put(&store, 0, name, "0123456789abcdef0123456789abcdef", TTL_NONE);
	}
	w.shard = store.sh;
	w.page = store.sh.page;
	w.shards = 2;
	w.peers[1].page = &other;
	other.usage.data_bytes = OTHER_BYTES;
}

static void close_worker(void)
{
	store.sh = w.shard;
	keys_close(&store);
}

/* Returns how many keys have been evicted so far. */
static uint64_t evict_for(uint64_t maxmemory, enum evict_result expected)
{
	w.settings.maxmemory = maxmemory;
	usage_refresh(&w);
	ck_assert_int_eq(eviction_run(&w, PLENTY_US), expected);
	return w.page->stats.evicted_keys;
}

/* A full node calls for eviction on every shard, also on one that has released its part. */
START_TEST(test_nothing_is_evicted_under_the_limit)
{
	open_worker();
	uint64_t used = OTHER_BYTES + memory_data_bytes(&w.shard);
	ck_assert_uint_eq(evict_for(0, EVICT_OK), 0);
	ck_assert_uint_eq(evict_for(used, EVICT_OK), 0);
	ck_assert_uint_gt(evict_for(used - 1, EVICT_OK), 0);
	close_worker();
}
END_TEST

START_TEST(test_nothing_is_evicted_for_a_stopped_shard_that_fills_the_node)
{
	open_worker();
	other.usage.evictable_keys = KEYS;
	w.eviction.wakeups[1] = (struct eviction_wakeup){ .at_ms = clock_mono_ms() - 2000 };
	ck_assert_uint_eq(evict_for(OTHER_BYTES, EVICT_FAILED), 0);
	ck_assert_uint_gt(evict_for(OTHER_BYTES + memory_data_bytes(&w.shard) - 1, EVICT_OK), 0);
	close_worker();
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_nothing_is_evicted_under_the_limit),
		TEST(test_nothing_is_evicted_for_a_stopped_shard_that_fills_the_node),
	};

	return RUN_TESTS("worker/eviction", tests);
}
