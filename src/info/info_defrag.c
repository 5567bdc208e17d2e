/* INFO's defragmentation fields. Counters are sums over the shards; effort and times are maxima. */
#include <sys/param.h>

#include "sections.h"

void info_defrag_running(const struct info *i)
{
	uint64_t percent = 0;
	for (unsigned s = 0; s < i->node->shard_count; s++)
		percent = MAX(percent, i->node->shards[s]->stats.defrag_percent);
	info_number(i, "active_defrag_running", percent);
}

void info_defrag_stats(const struct info *i)
{
	uint64_t total_ms = 0, current_ms = 0;
	for (unsigned s = 0; s < i->node->shard_count; s++) {
		const struct shard_stats *st = &i->node->shards[s]->stats;
		total_ms = MAX(total_ms, st->defrag_total_ms);
		current_ms = MAX(current_ms, st->defrag_current_ms);
	}
	info_number(i, "active_defrag_hits", i->t->shard.defrag_hits);
	info_number(i, "active_defrag_misses", i->t->shard.defrag_misses);
	info_number(i, "active_defrag_key_hits", i->t->shard.defrag_key_hits);
	info_number(i, "active_defrag_key_misses", i->t->shard.defrag_key_misses);
	info_number(i, "total_active_defrag_time", total_ms);
	info_number(i, "current_active_defrag_time", current_ms);
}
