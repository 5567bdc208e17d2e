/* What the new shardpages inherit. There are three rules:
 *
 *   positions that other pages refer to   the maximum over all old shards
 *   states                                those of the old shards that had the partitions
 *   counters                              each old shard's are added to one new shard's
 *
 * Everything else starts at zero. That includes the links, whose rings the proxies empty.
 */
#include <sys/param.h>

#include "export-local.h"
#include "bulkhead/command/table.h"
#include "bulkhead/log/file.h"
#include "bulkhead/log/split.h"
#include "bulkhead/store/arena.h"

/* The proxies' horizons name sequence numbers, and gossip's page names backlog positions, by shard
 * number. None of them may be ahead of the shard that has this number next. */
static void carry_positions(struct shardpage *to, const struct shardpage *from)
{
	to->committed_done = to->done = MAX(to->done, from->done);
	to->arena_epoch = MAX(to->arena_epoch, from->arena_epoch + 1);
	to->log.key_base = MAX(to->log.key_base, from->log.key_base);
	to->log.last_key = MAX(to->log.last_key, from->log.last_key);
	to->replica.begin = MAX(to->replica.begin, from->replica.end); /* for backlog_reset() */
}

/* The WAL is empty, and follows a durable checkpoint. */
static void begin_wal(struct shardpage *to, uint32_t number)
{
	struct log_words *log = &to->log;
	log->number = number;
	log->base = LOG_BASE_COUNTS;
	log->is_complete = 1;
	log->end = log->committed = log->written = log->synced = log->stable = WAL_FIRST_POSITION;
	log->last_key = MAX(log->last_key, log->key_base + to->done);
	log->committed_key = log->written_key = log->disk_key = log->last_key;
	to->checkpoint.cut = WAL_FIRST_POSITION;
	to->checkpoint.first_file = 1;
}

/* The new checkpoint does not count as a save, so LASTSAVE and rdb-on-save are not affected. */
static void carry_saves(struct checkpoint_words *to, const struct checkpoint_words *from)
{
	to->wanted = from->wanted;
	to->answered = from->answered;
	to->files_wanted = from->files_wanted;
	to->files_answered = from->files_answered;
	to->called = from->called;
	to->heard = from->heard;
	to->saves = from->saves;
	to->saved_ms = from->saved_ms;
	to->took_ms = from->took_ms;
}

/* A round that is still staged was never decided, so it is dropped. */
static void carry_replication(struct shardpage *to, const struct shardpage *from)
{
	to->round.is_in_use = from->round.is_in_use;
	to->leads = from->leads;
	to->held_leadership = from->held_leadership;
	to->replica.clock_offset_ms = from->replica.clock_offset_ms;
	to->gate.is_closed = to->gate.is_closed || from->gate.is_closed;
	if (from->gate.recoveries != from->gate.verified)
		to->gate.recoveries = 1;
}

#define AT(member) offsetof(struct shardpage, member)
static const size_t counters[] = {
	AT(changes),
	AT(checkpoint.changes),
	AT(checkpoint.dirty),
	AT(log.changes),
	AT(log.dirty),
	AT(log.failures),
	AT(log.syncs),
	AT(replica.deltas_made),
	AT(replica.deltas_merged),
	AT(replica.late_writes),
	AT(replica.states_merged),
	AT(replica.undeclared_writes),
	AT(stats.cold_starts),
	AT(stats.commands_processed),
	AT(stats.compress_us),
	AT(stats.defrag_hits),
	AT(stats.defrag_key_hits),
	AT(stats.defrag_key_misses),
	AT(stats.defrag_misses),
	AT(stats.defrag_total_ms),
	AT(stats.error_replies),
	AT(stats.evicted_keys),
	AT(stats.evicted_scripts),
	AT(stats.expand_us),
	AT(stats.expansions),
	AT(stats.expire_cycle_cpu_us),
	AT(stats.expired_fields),
	AT(stats.expired_keys),
	AT(stats.expired_time_cap_reached),
	AT(stats.keyspace_hits),
	AT(stats.keyspace_misses),
	AT(stats.lazyfreed_objects),
	AT(stats.log_waits),
	AT(stats.rollbacks),
	AT(stats.round_trips),
	AT(stats.trainings),
	AT(stats.transactions),
	AT(stats.warm_starts),
	AT(stats.worker_lost_replies),
};

static void add_words(struct shardpage *to, const struct shardpage *from, size_t at, size_t bytes)
{
	uint64_t *sum = (void *)((char *)to + at);
	const uint64_t *more = (const void *)((const char *)from + at);
	for (size_t i = 0; i < bytes / sizeof(*sum); i++)
		sum[i] += more[i];
}

static void add_conflicts(struct conflict_log *to, const struct conflict_log *from)
{
	const uint64_t end = from->count;
	for (uint64_t i = end - MIN(end, CONFLICT_LOG_ENTRIES); i < end; i++)
		to->slot[to->count++ % CONFLICT_LOG_ENTRIES] = from->slot[i % CONFLICT_LOG_ENTRIES];
}

static void add_counters(struct shardpage *to, const struct shardpage *from)
{
	const struct shard_stats *st = &from->stats;
	for (size_t i = 0; i < sizeof(counters) / sizeof(*counters); i++)
		add_words(to, from, counters[i], sizeof(uint64_t));
	add_words(to, from, AT(stats.commands), COMMAND__COUNT * sizeof(*st->commands));
	for (size_t id = 0; id < COMMAND__COUNT; id++) {
		if (st->commands[id].calls != 0) /* the other rows take no memory */
			add_words(to, from, AT(stats.latency) + id * sizeof(*st->latency),
				  sizeof(*st->latency));
	}
	add_words(to, from, AT(replica.conflicts), sizeof(from->replica.conflicts));
	add_conflicts(&to->conflict_log, &from->conflict_log);
	to->replica.late_write_ms = MAX(to->replica.late_write_ms, from->replica.late_write_ms);
}

void builder_pages_carry(const struct page_set *old, const struct page_set *new)
{
	for (unsigned shard = 0; shard < new->count; shard++) {
		const struct shard_range sources = split_overlap(shard, new->count, old->count);
		const struct shardpage *first = old->page[sources.first];
		struct shardpage *page = new->page[shard];
		page->changes = 0; /* loading has counted some */
		page->stats.lazyfreed_objects = 0;
		page->stats.used_memory_startup = first->stats.used_memory_startup;
		for (unsigned i = 0; i < old->count; i++)
			carry_positions(page, old->page[i]);
		for (unsigned i = sources.first; i <= sources.last; i++)
			carry_replication(page, old->page[i]);
		for (unsigned i = shard; i < old->count; i += new->count)
			add_counters(page, old->page[i]);
		carry_saves(&page->checkpoint, &first->checkpoint);
		if (first->log.number != 0)
			begin_wal(page, first->log.number);
		page->abi = BH_ABI;
		page->shard = shard;
		page->layout_hash = arena_layout_hash();
		page->open_link = page->fatal_link = UINT64_MAX;
		page->magic = SHARDPAGE_MAGIC;
	}
}
