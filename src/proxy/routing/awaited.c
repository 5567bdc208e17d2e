/* Other proxies' pages and the shards' told_ns can only delay commands, so nothing is validated. */
#include "routing/routing.h"

#include <string.h>

#include "bulkhead/base/clock.h"
#include "bulkhead/base/hash.h"
#include "bulkhead/base/mem.h"

enum { PROBES = 3, PROBE_BITS = 16 };

struct awaited {
	struct list link; /* in `ended` */
	uint64_t ended_ns;
	int count;
	uint64_t hashes[];
};

static struct list ended = { &ended, &ended };

static unsigned counter_of(uint64_t hash, unsigned probe)
{
	return (unsigned)(hash >> probe * PROBE_BITS) % AWAITED_COUNTERS;
}

/* This process is the only writer. */
static void add(_Atomic uint32_t *counter, int n)
{
	uint32_t value = atomic_load_explicit(counter, memory_order_relaxed);
	atomic_store_explicit(counter, value + (uint32_t)n, memory_order_release);
}

static void count_keys(const struct awaited *a, int n)
{
	struct awaited_keys *own = &proxy.page->awaited;
	for (int i = 0; i < a->count; i++) {
		for (unsigned probe = 0; probe < PROBES; probe++)
			add(&own->counters[counter_of(a->hashes[i], probe)], n);
	}
}

void awaited_start(void)
{
	struct awaited_keys *own = &proxy.page->awaited;
	if (own->commands != 0) /* else the counters are 0, and may take no memory yet */
		memset(own->counters, 0, sizeof(own->counters));
	own->commands = 0;
}

struct awaited *awaited_create(const struct arg *argv, const struct key_ref *keys, int count)
{
	struct awaited *a = mem_alloc(sizeof(*a) + (size_t)count * sizeof(a->hashes[0]));
	a->count = count;
	for (int i = 0; i < count; i++)
		a->hashes[i] = hash_bytes(argv[keys[i].index].ptr, argv[keys[i].index].len);
	add(&proxy.page->awaited.commands, 1);
	count_keys(a, 1);
	return a;
}

void awaited_destroy(struct awaited *a)
{
	a->ended_ns = clock_mono_ns();
	list_append(&ended, &a->link);
}

void awaited_step(void)
{
	list_each_safe (it, &ended) {
		struct awaited *a = list_container(it, struct awaited, link);
		if (!awaited_are_served(a->ended_ns))
			return;
		count_keys(a, -1);
		add(&proxy.page->awaited.commands, -1);
		list_remove(&a->link);
		mem_free(a);
	}
}

int awaited_index(const struct awaited *a, uint64_t hash)
{
	for (int i = 0; i < a->count && i < POP_ARGS_MAX; i++) {
		if (a->hashes[i] == hash)
			return i;
	}
	return -1;
}

static bool is_set(const _Atomic uint32_t *counter)
{
	return atomic_load_explicit(counter, memory_order_acquire) != 0;
}

bool awaited_any(void)
{
	for (unsigned i = 0; i < proxy.page_count; i++) {
		if (is_set(&proxy.pages[i]->awaited.commands))
			return true;
	}
	return false;
}

bool awaited_any_here(void)
{
	return is_set(&proxy.page->awaited.commands);
}

static bool has_hash(const struct awaited_keys *keys, uint64_t hash)
{
	bool has = is_set(&keys->commands);
	for (unsigned probe = 0; has && probe < PROBES; probe++)
		has = is_set(&keys->counters[counter_of(hash, probe)]);
	return has;
}

bool awaited_only_here(uint64_t hash)
{
	for (unsigned i = 0; i < proxy.page_count; i++) {
		if (has_hash(&proxy.pages[i]->awaited, hash) != (i == proxy.slot))
			return false;
	}
	return true;
}

bool awaited_has(const struct arg *key)
{
	const uint64_t hash = hash_bytes(key->ptr, key->len);
	for (unsigned i = 0; i < proxy.page_count; i++) {
		if (has_hash(&proxy.pages[i]->awaited, hash))
			return true;
	}
	return false;
}

bool awaited_are_served(uint64_t until_ns)
{
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		const uint64_t told_ns =
			atomic_load_explicit(&proxy.shards[s].page->told_ns, memory_order_acquire);
		if (told_ns != 0 && told_ns <= until_ns && clock_mono_ns() - told_ns < BH_TOLD_NS)
			return false;
	}
	return true;
}
