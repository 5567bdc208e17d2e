/* Orders pipelined requests across shards with one ticket per batch, which is usually an event-loop
 * iteration (PROTOCOLS 3, "Pipelines"; tests/model/pipeline.pml).
 *
 * A shard joins the open batch with a begin marker. From then on its records are staged: written to
 * the ring, but beyond the published tail. Every record leaves space for the end marker, so
 * publication cannot fail.
 */
#include "routing/routing.h"

static uint64_t open_shards;
static uint64_t linked_shards; /* those of them that log the batch */

struct batch_writes batch_writes;

static struct request_head *stage_marker(struct shard_link *l, enum request_kind kind)
{
	struct request_head *marker = request_writer_reserve(&l->writer, sizeof(*marker));
	BH_ASSERT(marker);
	*marker = (struct request_head){ .bytes = sizeof(*marker), .kind = kind, .resp = 2 };
	request_writer_stage(&l->writer);
	return marker;
}

static bool has_ticket(void)
{
	return open_shards != 0 ||
	       !bakery_is_exhausted(proxy.pages, proxy.page_count, proxy.horizon_max >> 8);
}

static bool begin(struct shard_link *l, uint32_t record_bytes)
{
	/* The record may need a PAD of almost its own size. */
	uint32_t room = 2 * record_bytes + l->writer.size / RING_RESERVE_PART;
	if (!shards_is_attached(l) ||
	    !request_writer_leaves(&l->writer, sizeof(struct request_head), room))
		return false;
	BH_ASSERT(!l->batch_begin && !(open_shards >> l->index & 1));
	l->batch_begin = stage_marker(l, REQUEST_BATCH_BEGIN);
	open_shards |= 1ull << l->index;
	return true;
}

bool batch_join(struct client *c, unsigned shard, uint32_t record_bytes)
{
	struct shard_link *l = &proxy.shards[shard];
	if (l->batch_begin)
		return true;
	if (!has_ticket()) {
		/* Once its replies have arrived, the client needs no ticket. */
		c->waits_for = (unsigned)__builtin_ctzll(c->last_shards);
		return false;
	}
	if (begin(l, record_bytes))
		return true;
	c->waits_for = shard;
	return false;
}

bool batch_is_ready(uint64_t shards)
{
	const unsigned shard = (unsigned)__builtin_ctzll(shards);
	return proxy.shards[shard].state == SHARD_UP && !scripts_may_become_busy(shard);
}

bool batch_link(struct client *c, unsigned shard, uint32_t record_bytes)
{
	const unsigned previous = (unsigned)__builtin_ctzll(c->write_shards);
	if (!batch_join(c, previous, 0) || !batch_join(c, shard, record_bytes))
		return false;
	if (!FAULT_BREAKS("cut.link"))
		linked_shards |= 1ull << previous | 1ull << shard;
	return true;
}

void batch_publish_shard_write(unsigned shard, uint64_t key)
{
	atomic_store_explicit(&proxy.page->last_shard_write[shard], key, memory_order_release);
	batch_writes.shards &= ~(1ull << shard);
}

/* For bakery_write_horizon(). */
static void publish_writes(unsigned shard, uint64_t key)
{
	struct partset *written = &batch_writes.partitions;
	const unsigned end = partition_first(shard + 1, proxy.shard_count);
	if (batch_writes.shards >> shard & 1)
		batch_publish_shard_write(shard, key);
	for (unsigned p = partset_next(written, partition_first(shard, proxy.shard_count)); p < end;
	     p = partset_next(written, p)) {
		atomic_store_explicit(&proxy.page->last_partition_write[p], key,
				      memory_order_release);
		partset_remove(written, p);
	}
}

void batch_publish(void)
{
	if (open_shards == 0)
		return;
	uint64_t key =
		bakery_begin(proxy.page, proxy.pages, proxy.page_count, proxy.horizon_max >> 8);
	for (; open_shards != 0; open_shards &= open_shards - 1) {
		struct shard_link *l = &proxy.shards[__builtin_ctzll(open_shards)];
		struct request_head *end = stage_marker(l, REQUEST_BATCH_END);
		l->batch_begin->order = end->order = key;
		if (linked_shards >> l->index & 1)
			l->batch_begin->shards = end->shards = linked_shards;
		l->batch_begin = NULL;
		batch_submit(l);
		publish_writes(l->index, key);
		bakery_sent(proxy.page, l->index, key);
	}
	linked_shards = 0;
	bakery_end(proxy.page);
}
