/* CONFIG RESETSTAT's part of one shard. Only what counts events starts again; figures that describe
 * a state (memory, starts of the worker) stay as they are. The counters are no part of a
 * transaction.
 */
#include <string.h>

#include "bulkhead/resp/writer.h"
#include "exec/exec.h"

void run_shard_resetstat(struct exec *x)
{
	struct shard_stats *st = &x->sh->page->stats;
	st->commands_processed = st->keyspace_hits = st->keyspace_misses = 0;
	st->expired_keys = st->expired_fields = st->evicted_keys = 0;
	st->expire_cycle_cpu_us = st->expired_time_cap_reached = 0;
	st->lazyfreed_objects = st->error_replies = 0;
	st->expired_stale_ppm = st->evicted_scripts = st->over_maxmemory_total_ms = 0;
	memset(st->commands, 0, sizeof(st->commands));
	memset(st->latency, 0, COMMAND__COUNT * sizeof(st->latency[0]));
	st->defrag_hits = st->defrag_misses = st->defrag_total_ms = 0;
	st->defrag_key_hits = st->defrag_key_misses = 0;
	st->compress_us = st->expand_us = st->expansions = st->trainings = 0;
	resp_write_ok(x->reply);
}
