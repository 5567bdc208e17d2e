/* The writer's side of the sequence locks (ADR 119); keyspace/reader.c has the proof. Worker only.
 *
 * Locking has two phases: a transaction locks a partition before its first change there, and
 * unlocks none before it has ended. A read of an unlocked partition is therefore ordered before the
 * open transaction. While readers are stopped, all locks are odd and belong to no transaction. */
#include "tx/tx-local.h"

#include "bulkhead/base/panic.h"

/* Returns false if the lock was odd already. The fence pairs with the acquire fence between a
 * reader's loads of data and its second load of the lock. */
static bool make_odd(_Atomic uint64_t *lock)
{
	const uint64_t seq = atomic_load_explicit(lock, memory_order_relaxed);
	if (seq & 1)
		return false;
	atomic_store_explicit(lock, seq + 1, memory_order_relaxed);
	atomic_thread_fence(memory_order_release);
	return true;
}

/* Pairs with the acquire load at the beginning of a read. */
static void make_even(_Atomic uint64_t *lock)
{
	const uint64_t seq = atomic_load_explicit(lock, memory_order_relaxed);
	atomic_store_explicit(lock, seq + (seq & 1), memory_order_release);
}

/* Stores only a changed value, so that the line stays in the readers' caches. */
static void publish_done(struct shardpage *page)
{
	const uint64_t done = atomic_load_explicit(&page->done, memory_order_relaxed);
	if (atomic_load_explicit(&page->committed_done, memory_order_relaxed) != done)
		atomic_store_explicit(&page->committed_done, done, memory_order_release);
}

void tx_lock_shard(struct shard *sh)
{
	sh->tx.made_odd |= make_odd(&sh->page->seq);
}

void tx_lock_partition(struct shard *sh, unsigned partition)
{
	struct tx *tx = &sh->tx;
	if (!make_odd(&sh->page->partition[partition].seq))
		return;
	BH_ASSERT(tx->is_open);
	tx->locked[tx->locked_count++] = (uint8_t)partition;
}

void tx_lock_all_partitions(struct shard *sh)
{
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		tx_lock_partition(sh, p);
}

void tx_unlock(struct shard *sh)
{
	struct tx *tx = &sh->tx;
	struct shardpage *page = sh->page;
	lock_check_end(sh);
	publish_done(page);
	for (unsigned i = 0, count = tx->locked_count; i < count; i++)
		make_even(&page->partition[tx->locked[i]].seq);
	tx->locked_count = 0;
	if (tx->made_odd)
		make_even(&page->seq);
	tx->made_odd = false;
}

void tx_readers_stop(struct shard *sh)
{
	BH_ASSERT(!sh->tx.is_open);
	lock_check_fini(sh);
	(void)make_odd(&sh->page->seq);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		(void)make_odd(&sh->page->partition[p].seq);
}

void tx_readers_resume(struct shard *sh)
{
	BH_ASSERT(!sh->tx.is_open);
	publish_done(sh->page);
	for (unsigned p = 0; p < BH_PARTITIONS; p++)
		make_even(&sh->page->partition[p].seq);
	make_even(&sh->page->seq);
}
