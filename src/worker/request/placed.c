#include "request/request.h"

#include <stdlib.h>
#include <string.h>

#include "bulkhead/command/overtaken.h"
#include "bulkhead/command/queries.h"
#include "bulkhead/command/run.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/script/script.h"

static struct worker *worker;
static void (*publish)(struct worker *w);

static const enum evict_policy policies[] = {
	[POLICY_VOLATILE_LRU] = EVICT_VOLATILE_LRU,
	[POLICY_VOLATILE_LFU] = EVICT_VOLATILE_LFU,
	[POLICY_VOLATILE_RANDOM] = EVICT_VOLATILE_RANDOM,
	[POLICY_VOLATILE_TTL] = EVICT_VOLATILE_TTL,
	[POLICY_VOLATILE_LRM] = EVICT_VOLATILE_LRM,
	[POLICY_ALLKEYS_LRU] = EVICT_ALLKEYS_LRU,
	[POLICY_ALLKEYS_LFU] = EVICT_ALLKEYS_LFU,
	[POLICY_ALLKEYS_RANDOM] = EVICT_ALLKEYS_RANDOM,
	[POLICY_ALLKEYS_LRM] = EVICT_ALLKEYS_LRM,
	[POLICY_NOEVICTION] = EVICT_NONE,
};

static struct encoding_limits limits_of(const struct settings *s)
{
	return (struct encoding_limits){
		.hash_listpack_entries = (uint32_t)s->hash_max_listpack_entries,
		.hash_listpack_value = (uint32_t)s->hash_max_listpack_value,
		.set_intset_entries = (uint32_t)s->set_max_intset_entries,
		.set_listpack_entries = (uint32_t)s->set_max_listpack_entries,
		.set_listpack_value = (uint32_t)s->set_max_listpack_value,
		.zset_listpack_entries = (uint32_t)s->zset_max_listpack_entries,
		.zset_listpack_value = (uint32_t)s->zset_max_listpack_value,
		.list_listpack_size = (int32_t)s->list_max_listpack_size,
		.stream_node_bytes = (uint32_t)s->stream_node_max_bytes,
		.stream_node_entries = (uint32_t)s->stream_node_max_entries,
		.hll_sparse_bytes = (uint32_t)s->hll_sparse_max_bytes,
		.stream_idmp_duration_s = (uint32_t)s->stream_idmp_duration,
		.stream_idmp_max_size = (uint32_t)s->stream_idmp_maxsize,
		.bf_error_rate = strtod(s->bf_error_rate, NULL),
		.bf_initial_size = (uint32_t)s->bf_initial_size,
		.bf_expansion_factor = (uint32_t)s->bf_expansion_factor,
		.cf_initial_size = (uint32_t)s->cf_initial_size,
		.cf_bucket_size = (uint32_t)s->cf_bucket_size,
		.cf_max_iterations = (uint32_t)s->cf_max_iterations,
		.cf_expansion_factor = (uint32_t)s->cf_expansion_factor,
		.cf_max_expansions = (uint32_t)s->cf_max_expansions,
	};
}

/* The settings that decide what a command stores, answers or publishes. */
static void use_settings(struct shard *sh, const struct settings *s)
{
	sh->string_bytes_max = s->proto_max_bulk_len;
	sh->limits = limits_of(s);
	sh->policy = policies[s->maxmemory_policy];
	sh->lfu_log_factor = (unsigned)s->lfu_log_factor;
	sh->lfu_decay_minutes = (unsigned)s->lfu_decay_time;
	/* No channel: nothing is to be done. */
	sh->notify = s->notify_keyspace_events & NOTIFY_CHANNELS ? s->notify_keyspace_events : 0;
	script_set_memory((uint64_t)s->script_memory);
}

void placed_use_own_settings(struct worker *w)
{
	use_settings(&w->shard, &w->settings);
	w->placed_settings = NULL;
}

/* shard_settings TEXT. They last until the request ends: only the supervisor changes settings. */
static void run_settings(struct exec *x)
{
	static struct settings s;
	struct buf errors = { 0 };
	const bool is_valid =
		settings_decode(&s, (const char *)x->argv[1].ptr, x->argv[1].len, &errors);
	buf_free(&errors);
	if (!is_valid) {
		placed_use_own_settings(worker);
		exec_abort(x, ERR_MALFORMED_REQUEST);
		return;
	}
	use_settings(x->sh, &s);
	worker->placed_settings = &s;
	if (command_run_on_others(x))
		resp_write_ok(x->reply);
}

/* shard_rules TEXT, which is empty for a user without limits. EXEC passes x->may on. */
static void run_rules(struct exec *x)
{
	const struct arg text = x->argv[1];
	x->may.user = NULL;
	x->may.user_name = (struct arg){ 0 };
	x->may.has_placed_rules = true;
	if (text.len == 0 || rules_read(worker, text.ptr, text.len, &x->may))
		resp_write_ok(x->reply);
	else
		exec_error(x, ERR_MALFORMED_REQUEST);
}

/* Returns the command that x is to answer, or NULL. */
static const struct command *read_report(const struct exec *x, struct transaction_report *ret)
{
	if (x->argv[0].len != sizeof(*ret))
		return NULL;
	memcpy(ret, x->argv[0].ptr, sizeof(*ret));
	if (ret->command >= COMMAND__COUNT)
		return NULL;
	const struct command *cmd = &command_table[ret->command];
	return (cmd->id == COMMAND_info || command_is_query(cmd)) && command_arity_ok(cmd, x->argc)
		       ? cmd
		       : NULL;
}

/* shard_info, with a struct transaction_report. INFO is always in RESP2. */
static void run_info(struct exec *x)
{
	static const struct arg only_publish = { (const uint8_t *)"info", 0 };
	const struct arg *argv = x->argv;
	const uint32_t argc = x->argc;
	struct transaction_report report;
	const struct command *cmd = read_report(x, &report);
	publish(worker);
	if (!cmd) {
		resp_write_ok(x->reply);
		return;
	}
	x->argv = &only_publish;
	x->argc = 1;
	const bool is_published = command_run_on_others(x);
	x->argv = argv;
	x->argc = argc;
	exec_catch_up(x);
	if (!is_published || x->is_aborted)
		return;
	struct exec y = *x;
	y.cmd = cmd;
	y.resp = cmd->id == COMMAND_info ? 2 : x->resp;
	worker->follows_placed_reset = report.follows_reset;
	worker->host.report(worker, &y);
	worker->follows_placed_reset = false;
}

void placed_install(struct worker *w, void (*publish_memory)(struct worker *w))
{
	publish = publish_memory;
	worker = w;
	command_set_handler(COMMAND_shard_settings, run_settings);
	command_set_handler(COMMAND_shard_info, run_info);
	command_set_handler(COMMAND_shard_rules, run_rules);
	command_set_handler(COMMAND_shard_overtaken, overtaken_run);
}
