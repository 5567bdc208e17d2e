#include "routing/saving.h"

#include "bulkhead/resp/writer.h"
#include "proxy.h"

void saving_begin(struct saving *s, bool is_in_vain)
{
	*s = (struct saving){ .is_in_vain = is_in_vain };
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
		if (atomic_load_explicit(&log->stable, memory_order_acquire) < s->end[i])
			return false;
	}
	return true;
}

bool saving_is_over(const struct saving *s)
{
	return !s->is_in_vain && saving_is_done(s);
}

void saving_write(const struct saving *s, struct buf *reply)
{
	resp_write_array_head(reply, 2);
	resp_write_int(reply, saving_is_done(s));
	resp_write_int(reply, 0);
}
