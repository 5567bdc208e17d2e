/* The words of operations over several shards; see fence.h. Workers, and the supervisor for dead
 * ones. */
#include "bulkhead/ipc/fence.h"

#include <linux/futex.h>

void fence_arrive(struct fence_words *own, uint64_t key, unsigned self, unsigned home)
{
	/* Before anybody learns that it is here: nothing is left of its last operation. */
	atomic_store_explicit(&own->home, home, memory_order_relaxed);
	atomic_store_explicit(&own->answered, 0, memory_order_relaxed);
	for (unsigned i = 0; home == self && i < BH_SHARDS_MAX; i++)
		atomic_store_explicit(&own->lane[i].number, 0, memory_order_relaxed);
	fence_set(own, key, home == self ? FENCE_HOME : FENCE_READY);
	if (home == self) /* not earlier: a successor that finds no HOME leads it itself */
		atomic_store_explicit(&own->led, key, memory_order_release);
}

void fence_decline(struct fence_words *own, uint64_t key, unsigned home)
{
	atomic_store_explicit(&own->home, home, memory_order_relaxed);
	fence_set(own, key, FENCE_WITHDRAWN);
}

bool fence_may_leave(const struct fence_words *home, uint64_t key)
{
	atomic_thread_fence(memory_order_seq_cst);
	return atomic_load_explicit(&home->started, memory_order_relaxed) != key;
}

void fence_start(struct fence_words *own, uint64_t key)
{
	atomic_store_explicit(&own->started, key, memory_order_release);
	atomic_thread_fence(memory_order_seq_cst);
}

static bool has_commit(const struct fence_words *home, uint64_t key)
{
	for (unsigned i = 0; i < FENCE_COMMITS; i++) {
		if (atomic_load_explicit(&home->commit[i].key, memory_order_acquire) == key)
			return true;
	}
	return false;
}

bool fence_worker_is_dead(const struct fence_words *f)
{
	return (atomic_load_explicit(&f->life, memory_order_acquire) & FUTEX_OWNER_DIED) != 0;
}

/* `led` comes first: until then, `life` may still show the death of a predecessor. */
static bool has_died_in(const struct fence_words *home, uint64_t key)
{
	return atomic_load_explicit(&home->led, memory_order_acquire) == key &&
	       fence_worker_is_dead(home);
}

enum fence_verdict fence_verdict(const struct fence_words *home, uint64_t key)
{
	bool is_over = has_died_in(home, key) || fence_state_in(home, key) == FENCE_LEFT ||
		       atomic_load_explicit(&home->aborted, memory_order_acquire) == key;

	/* In this order: the entry is there before its home leaves. */
	if (has_commit(home, key))
		return FENCE_COMMIT;
	return is_over ? FENCE_ABORT : FENCE_UNDECIDED;
}

struct fence_commit *fence_commit_slot(struct fence_words *own, unsigned home,
				       const struct fence_words *(*words)(unsigned shard,
									  void *arg),
				       void *arg)
{
	for (unsigned i = 0; i < FENCE_COMMITS; i++) {
		struct fence_commit *c = &own->commit[i];
		uint64_t key = atomic_load_explicit(&c->key, memory_order_relaxed);
		uint64_t late = key == 0 ? 0 : c->shards & ~(1ull << home);

		while (late != 0) {
			unsigned shard = (unsigned)__builtin_ctzll(late);

			if (fence_state_in(words(shard, arg), key) != FENCE_LEFT)
				break;
			late &= late - 1;
		}
		if (late == 0)
			return c;
	}
	return NULL;
}

void fence_decide(struct fence_commit *slot, uint64_t key, uint64_t shards)
{
	slot->shards = shards;
	atomic_store_explicit(&slot->key, key, memory_order_release);
}

uint64_t fence_settle_dead(struct fence_words *dead)
{
	uint64_t word = fence_ready(dead), key = fence_key_of(word);

	/* The successor overwrites `life`, so the abort needs a record of its own. */
	if (fence_state_of(word) != FENCE_HOME || has_commit(dead, key) || dead->aborted == key)
		return 0;
	atomic_store_explicit(&dead->aborted, key, memory_order_release);
	return key;
}
