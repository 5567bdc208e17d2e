#include "routing/saving.h"

#include "bulkhead/resp/writer.h"
#include "proxy.h"

void saving_begin(struct saving *s, const struct client *c, bool is_in_vain)
{
	*s = (struct saving){ .written_shards = c->written_shards, .is_in_vain = is_in_vain };
	for (unsigned i = 0; i < proxy.shard_count; i++)
		s->end[i] =
			atomic_load_explicit(&proxy.shards[i].page->log.end, memory_order_acquire);
}

bool saving_is_done(const struct saving *s)
{
	if (!proxy.settings.appendonly)
		return false;
	for (unsigned i = 0; i < proxy.shard_count; i++) {
		const struct log_words *log = &proxy.shards[i].page->log;
		if (atomic_load_explicit(&log->base, memory_order_acquire) != LOG_BASE_COUNTS)
			return false;
		if (proxy.shards[i].state != SHARD_UP && !(s->written_shards >> i & 1))
			continue;
		if (atomic_load_explicit(&log->stable, memory_order_acquire) < s->end[i])
			return false;
	}
	return true;
}

bool saving_is_over(const struct saving *s)
{
	return !s->is_in_vain && saving_is_done(s);
}

void saving_write(const struct saving *s, struct client *c, struct buf *reply)
{
	bool is_done = saving_is_done(s);
	if (is_done && c)
		c->written_shards = 0;
	resp_write_array_head(reply, 2);
	resp_write_int(reply, is_done);
	resp_write_int(reply, 0);
}
