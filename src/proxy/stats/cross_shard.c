/* Each stratum is a reservoir sample (Vitter's algorithm R), so its memory is fixed. */
#include "stats/stats.h"

#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/rand.h"

struct key_sampler {
	struct rng rng;
	struct key_sample current;
	struct key_samples strata[KEY_STRATA];
};

struct key_sampler *key_sampler;

void cross_shard_start_sampling(uint64_t id)
{
	key_sampler = mem_calloc(1, sizeof(*key_sampler));
	rng_seed(&key_sampler->rng, proxy.mono_ms);
	for (unsigned i = 0; i < KEY_STRATA; i++) {
		key_sampler->strata[i].id = id;
		key_sampler->strata[i].stratum = i;
	}
}

const struct key_samples *cross_shard_samples(unsigned stratum)
{
	return &key_sampler->strata[stratum];
}

void cross_shard_stop_sampling(void)
{
	mem_free(key_sampler);
	key_sampler = NULL;
}

void cross_shard_clear_keys(void)
{
	key_sampler->current.count = 0;
}

static void add_key(struct key_sample *s, const struct arg *key)
{
	const size_t len = key->len < KEY_SAMPLE_NAME_MAX ? key->len : KEY_SAMPLE_NAME_MAX;
	size_t at = 0;
	if (len == 0 || s->count == KEY_SAMPLE_KEYS)
		return;
	for (unsigned i = 0; i < s->count; at += s->len[i++]) {
		if (s->len[i] == len && memcmp(s->names + at, key->ptr, len) == 0)
			return;
	}
	if (len > sizeof(s->names) - at)
		return;
	memcpy(s->names + at, key->ptr, len);
	s->len[s->count++] = (uint8_t)len;
}

void cross_shard_add_keys(const struct command *cmd, uint32_t argc, const struct arg *argv,
			  void *unused)
{
	struct key_ref keys[KEY_SAMPLE_KEYS];
	const int n = command_keys(cmd, argc, argv, keys, KEY_SAMPLE_KEYS);
	(void)unused;
	if (cmd->where == RUN_CHANNEL) /* a channel is placed like a key */
		add_key(&key_sampler->current, &argv[1]);
	for (int i = 0; i < n && i < KEY_SAMPLE_KEYS; i++)
		add_key(&key_sampler->current, &argv[keys[i].index]);
}

void cross_shard_add_undeclared(const struct arg *key)
{
	if (key_sampler)
		add_key(&key_sampler->current, key);
}

static enum request_class class_of(const struct command *cmd)
{
	if (cmd->id == COMMAND_exec || cmd->id == COMMAND_shard_exec)
		return CLASS_TRANSACTION;
	if (cmd->flags & CMD_SCRIPT)
		return CLASS_SCRIPT;
	return (cmd->flags & CMD_BLOCKING) ? CLASS_BLOCKING : CLASS_COMMAND;
}

static void offer_sample(const struct command *cmd, bool is_sent, bool is_cross_shard)
{
	struct key_sample *s = &key_sampler->current;
	if (s->count == 0)
		return;
	const bool is_multi_key = is_cross_shard || (is_sent && s->count > 1);
	struct key_samples *stratum =
		&key_sampler->strata[is_multi_key ? STRATUM_MULTI_KEY : STRATUM_SINGLE_KEY];
	uint64_t place = stratum->requests++;
	if (place >= KEY_SAMPLES_MAX)
		place = rng_below(&key_sampler->rng, stratum->requests);
	s->kind = (uint8_t)class_of(cmd);
	s->is_cross_shard = is_cross_shard;
	s->is_bulk = cmd->where == RUN_SPLIT;
	if (place < KEY_SAMPLES_MAX)
		stratum->sample[place] = *s;
}

void cross_shard_note(const struct command *cmd, uint64_t shards)
{
	const bool is_cross_shard = (shards & (shards - 1)) != 0;
	proxy_stats()->cross_shard[class_of(cmd)] += is_cross_shard;
	if (key_sampler)
		offer_sample(cmd, shards != 0, is_cross_shard);
}

void cross_shard_count_retry(const struct command *cmd, uint64_t tried, const struct arg *key)
{
	const bool is_new = (tried & (tried - 1)) == 0 && proxy.shard_count > 1;
	proxy_stats()->cross_shard[class_of(cmd)] += is_new;
	if (!key_sampler)
		return;
	add_key(&key_sampler->current, key);
	offer_sample(cmd, true, true);
}
