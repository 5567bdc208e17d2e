/* A worker changes its epoch, fences and checks its rings before each sleep. So if the epoch is the
 * same before a direct read and after a record's publication, every write that the read has missed
 * is followed by a check that finds the record (tests/model/peek.pml). */
#include "routing/routing.h"

/* Bounds the work that precedes the next request, and keeps most of the ring free. */
enum { QUEUED_BYTES_MAX = 8192, RING_PART = 8 };

static uint64_t counts[BH_SHARDS_MAX], total;

static void set_count(unsigned shard, uint64_t count)
{
	total += count - counts[shard];
	counts[shard] = count;
}

/* Stored only when it changes, because workers read its cache line. */
static void publish(unsigned shard, bool has_any)
{
	_Atomic uint64_t *word = &proxy.page->quiet_shards;
	const uint64_t shards = atomic_load_explicit(word, memory_order_relaxed);
	if ((shards >> shard & 1) != has_any)
		atomic_store_explicit(word, shards ^ 1ull << shard, memory_order_release);
}

void quiet_submit(struct shard_link *l)
{
	publish(l->index, true);
	batch_submit_quietly(l);
	set_count(l->index, counts[l->index] + 1);
	(void)request_writer_refresh(&l->writer, 0);
	const uint64_t queued = l->writer.tail - l->writer.consumed;
	if (queued >= QUEUED_BYTES_MAX || queued >= l->writer.size / RING_PART)
		quiet_wake(l->index);
}

void quiet_note_reply(const struct shard_link *l)
{
	if (counts[l->index] > l->in_flight)
		set_count(l->index, l->in_flight);
	if (l->in_flight == 0)
		publish(l->index, false);
}

uint64_t quiet_in_flight(void)
{
	return total;
}

uint32_t quiet_epoch(unsigned shard)
{
	return atomic_load_explicit(&proxy.shards[shard].page->sleep.epoch, memory_order_acquire);
}

void quiet_confirm(unsigned shard, uint32_t epoch)
{
	atomic_thread_fence(memory_order_seq_cst);
	if (quiet_epoch(shard) != epoch)
		quiet_wake(shard);
}

static uint32_t load_resting(unsigned shard)
{
	return atomic_load_explicit(&proxy.shards[shard].page->sleep.resting, memory_order_acquire);
}

uint32_t quiet_resting(unsigned shard)
{
	const struct shard_link *l = &proxy.shards[shard];
	return l->state == SHARD_UP && l->writer.attached && l->in_flight == 0 && !l->batch_begin
		       ? load_resting(shard)
		       : 0;
}

bool quiet_is_resting(unsigned shard, uint32_t resting)
{
	atomic_thread_fence(memory_order_seq_cst);
	if (load_resting(shard) == resting)
		return true;
	quiet_wake(shard);
	return false;
}

void quiet_wake(unsigned shard)
{
	set_count(shard, 0);
	proxy.bells_due |= 1ull << shard;
}

void quiet_wake_all(void)
{
	uint64_t shards = 0;
	for (unsigned i = 0; i < proxy.page_count; i++)
		shards |= atomic_load_explicit(&proxy.pages[i]->quiet_shards, memory_order_acquire);
	for (unsigned s = 0; s < proxy.shard_count; s++) {
		if (shards >> s & 1)
			quiet_wake(s);
	}
}
