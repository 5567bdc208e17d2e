#include "routing/routing.h"

#include "bulkhead/base/fault.h"
#include "bulkhead/resp/writer.h"

void saving_begin(struct saving *s, struct client *c, bool wants_local, int64_t replicas)
{
	*s = (struct saving){ .written_shards = c->written_shards,
			      .wants_local = wants_local,
			      .peers = peer_wait_create(c, replicas, true) };
	saving_mark(s);
}

void saving_mark(struct saving *s)
{
	for (unsigned i = 0; i < proxy.shard_count; i++)
		s->end[i] =
			atomic_load_explicit(&proxy.shards[i].page->log.end, memory_order_acquire);
}

/* Gossip takes a ring as the sign to look at `peer_disk_waits`, and acts on that for a while. */
void saving_start_syncs(const struct saving *s)
{
	static uint64_t due_ms;
	if (peer_wait_wanted(s->peers) > 0 && proxy.mono_ms >= due_ms) {
		due_ms = proxy.mono_ms + MESH_URGENT_ACKS_MS / 2;
		peer_wait_ring_gossip();
	}
	if (s->wants_local)
		saving_sync_shards();
}

void saving_sync_shards(void)
{
	proxy.page->sync_requests++;
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		const struct log_words *log = &proxy.shards[i].page->log;
		if (log->stable < log->end)
			proxy.bells_due |= 1ull << i;
	}
	shards_ring_bells();
}

bool saving_has_news(void)
{
	static uint64_t seen;
	const uint64_t before = seen;
	seen = 0;
	for (unsigned i = 0; i < proxy.shard_count; i++)
		seen += proxy.shards[i].page->log.stable;
	return seen != before;
}

void saving_end(struct saving *s)
{
	peer_wait_destroy(s->peers);
}

bool saving_is_done(const struct saving *s)
{
	if (!proxy.settings.appendonly)
		return false;
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		const struct log_words *log = &proxy.shards[i].page->log;
		if (atomic_load_explicit(&log->base, memory_order_acquire) != LOG_BASE_COUNTS)
			return false;
		if ((proxy.shards[i].state != SHARD_UP && !(s->written_shards >> i & 1)) ||
		    FAULT_BREAKS("waitaof.stable"))
			continue;
		if (atomic_load_explicit(&log->stable, memory_order_acquire) < s->end[i])
			return false;
	}
	return true;
}

bool saving_is_over(const struct saving *s)
{
	return peer_wait_is_over(s->peers) && (!s->wants_local || saving_is_done(s));
}

void saving_write(const struct saving *s, struct client *c, struct buf *reply)
{
	bool is_done = saving_is_done(s);
	if (is_done && c)
		c->written_shards = 0;
	resp_write_array_head(reply, 2);
	resp_write_int(reply, is_done);
	resp_write_int(reply, peer_wait_count(s->peers));
}
