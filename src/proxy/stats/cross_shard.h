/* Counts requests, and those that need several workers. While `bulkheadctl hotkeys` runs, it also
 * samples their keys. */
#ifndef BULKHEAD_PROXY_STATS_CROSS_SHARD_H
#define BULKHEAD_PROXY_STATS_CROSS_SHARD_H

#include "bulkhead/ipc/key_samples.h"
#include "proxy.h"

/* NULL unless keys are sampled. */
extern struct key_sampler *key_sampler;

/* Begins sampling for the hotkeys_order `id`. */
void cross_shard_start_sampling(uint64_t id);
/* Returns the samples of an enum key_stratum, which are valid until sampling stops. */
const struct key_samples *cross_shard_samples(unsigned stratum);
void cross_shard_stop_sampling(void);

/* While sampling, call these before a request runs: the first once, and the second for each of
 * its commands. */
void cross_shard_clear_keys(void);
void cross_shard_add_keys(const struct command *cmd, uint32_t argc, const struct arg *argv,
			  void *unused);
/* Adds a key that the running request is expected to use, if keys are sampled. */
void cross_shard_add_undeclared(const struct arg *key);

/* The rare part of cross_shard_count(). */
void cross_shard_note(const struct command *cmd, uint64_t shards);

/* Counts a request that was sent to `shards`, or answered by the proxy if that is 0. */
static inline void cross_shard_count(const struct command *cmd, uint64_t shards)
{
	proxy_stats()->requests += cmd->id != COMMAND_multi;
	if (__builtin_expect((shards & (shards - 1)) != 0 || key_sampler != NULL, 0))
		cross_shard_note(cmd, shards);
}

/* A request that was sent to `tried` is retried with more shards, because it needs `key`, which
 * is empty if unknown. While sampling, add its declared keys first. */
void cross_shard_count_retry(const struct command *cmd, uint64_t tried, const struct arg *key);

#endif
