#include "dispatch/dispatch-local.h"

#include "bulkhead/base/num.h"
#include "bulkhead/base/short.h"
#include "bulkhead/command/transaction.h"
#include "direct.h"
#include "direct/direct.h"

enum kind {
	KIND_UNKNOWN,
	KIND_OTHER,
	KIND_KEYS,
	KIND_CHANNEL,
	KIND_SCRIPT,
	KIND_WATCH,
	KIND_MULTI,
	KIND_EXEC,
};

static enum kind find_kind(const struct command *cmd)
{
	if (cmd->id == COMMAND_multi || cmd->id == COMMAND_exec)
		return cmd->id == COMMAND_multi ? KIND_MULTI : KIND_EXEC;
	if (cmd->id == COMMAND_watch)
		return KIND_WATCH;
	if (cmd->traits & (TRAIT_SCRIPT_TEXT | TRAIT_SCRIPT_SHA))
		return KIND_SCRIPT;
	if ((cmd->traits & ~(uint32_t)TRAITS_OF_BATCHES) != 0 || cmd->parent >= 0 ||
	    (cmd->flags & (CMD_BARRIER | CMD_ADMIN | CMD_NO_AUTH | CMD_NO_MULTI)))
		return KIND_OTHER;
	if (cmd->where == RUN_CHANNEL)
		return KIND_CHANNEL;
	return route_is_plain(cmd) ? KIND_KEYS : KIND_OTHER;
}

static enum kind kind_of(const struct command *cmd)
{
	static uint8_t kinds[COMMAND__COUNT];
	if (__builtin_expect(kinds[cmd->id] == KIND_UNKNOWN, 0))
		kinds[cmd->id] = (uint8_t)find_kind(cmd);
	return kinds[cmd->id];
}

/* Where the next command is read from and stored, and what the last one was. */
struct cursor {
	const struct client *c;
	size_t at;
	struct arg *argv;
	struct read_lookup *key;
	const struct arg *name;
	const struct command *cmd;
	enum kind kind;
};

/* A pipeline repeats its commands. */
static bool is_same_name(const struct arg *a, const struct arg *b)
{
	return b != NULL && a->len == b->len && short_equal(a->ptr, b->ptr, a->len);
}

static inline __attribute__((always_inline)) enum kind parse(const struct window *w,
							     struct cursor *s,
							     struct keyed_call *ret)
{
	uint32_t argc = (uint32_t)(w->args + WINDOW_ARGS - s->argv);
	const size_t bytes = resp_parse_short(s->c->in.data + s->at, s->c->in.len - s->at,
					      REQUEST_INLINE_MAX - 1, s->argv, &argc);
	bool is_unknown;
	if (bytes == 0 || argc == 0)
		return KIND_OTHER;
	if (!is_same_name(s->argv, s->name)) {
		s->cmd = command_find(1, s->argv, &is_unknown);
		s->kind = s->cmd != NULL ? kind_of(s->cmd) : KIND_OTHER;
	}
	if (s->kind == KIND_OTHER || !command_arity_ok(s->cmd, argc))
		return KIND_OTHER;
	*ret = (struct keyed_call){ .cmd = s->cmd, .argv = s->argv, .argc = argc, .keys = s->key };
	s->name = s->argv;
	s->argv += argc;
	s->at += bytes;
	return s->kind;
}

/* Returns false if there are too many, or if only workers of several shards can use them. */
static inline __attribute__((always_inline)) bool hash_keys(const struct window *w,
							    struct cursor *s,
							    struct keyed_call *call)
{
	const struct command *cmd = call->cmd;
	const uint32_t last = (uint32_t)(cmd->last_key + (cmd->last_key < 0 ? (int)call->argc : 0));
	if (s->key == w->keys + KEYED_KEYS_MAX)
		return false;
	route_locate(s->key++, &call->argv[1]);
	for (uint32_t i = 1 + (uint32_t)cmd->key_step; last > 1 && i <= last;
	     i += (uint32_t)cmd->key_step) {
		if (s->key == w->keys + KEYED_KEYS_MAX)
			return false;
		route_locate(s->key, &call->argv[i]);
		call->is_spread |= s->key++->shard != call->keys->shard;
		if (call->is_spread && (answer_kind_of(cmd) == NULL || !direct_may_read(s->c)))
			return false;
	}
	call->key_count = (uint32_t)(s->key - call->keys);
	return true;
}

/* The same for the keys that a script declares, of which there must be one. */
static bool hash_script_keys(const struct window *w, struct cursor *s, struct keyed_call *call)
{
	const struct arg *number = &call->argv[2];
	int64_t count;
	if (!num_parse_i64((const char *)number->ptr, number->len, &count) || count < 1 ||
	    count > call->argc - 3 || count > w->keys + KEYED_KEYS_MAX - s->key)
		return false;
	for (; call->key_count < count; call->key_count++) {
		route_locate(s->key, &call->argv[3 + call->key_count]);
		if (s->key++->shard != call->keys->shard)
			return false;
	}
	return true;
}

static inline __attribute__((always_inline)) bool take(const struct window *w, struct cursor *s,
						       struct keyed_call *call, enum kind kind)
{
	if (kind == KIND_KEYS || kind == KIND_CHANNEL || (kind == KIND_WATCH && call->argc == 2))
		return hash_keys(w, s, call);
	return kind == KIND_SCRIPT && hash_script_keys(w, s, call);
}

/* After MULTI. Returns the number of its commands, or 0 unless all are there, and they are direct
 * reads or need one shard. */
static unsigned fill_transaction(struct window *w, struct cursor s)
{
	s.argv = w->args + TRANSACTION_ARGS;
	w->only_reads = w->has_one_shard = true;
	for (unsigned n = 0; n < WINDOW_CALLS; n++) {
		struct keyed_call *call = &w->calls[n];
		const enum kind kind = parse(w, &s, call);
		if (kind == KIND_EXEC) {
			w->ends[n] = s.at;
			return n;
		}
		if (kind != KIND_KEYS || !hash_keys(w, &s, call))
			break;
		w->only_reads &= answer_kind_of(call->cmd) != NULL;
		w->has_one_shard &= !call->is_spread && call->keys->shard == w->keys->shard;
		if (!w->only_reads && !w->has_one_shard)
			break;
	}
	return 0;
}

void window_fill(struct window *w, const struct client *c, unsigned most)
{
	struct cursor s = { .c = c, .at = c->in_at, .argv = w->args, .key = w->keys };
	enum kind kind = KIND_OTHER;
	unsigned n = 0;
	w->has_message = false;
	for (; n < most && s.at < c->in.len; n++) {
		kind = parse(w, &s, &w->calls[n]);
		if (!take(w, &s, &w->calls[n], kind))
			break;
		w->has_message |= kind == KIND_CHANNEL;
		w->ends[n] = s.at;
	}
	w->is_transaction = n == 0 && kind == KIND_MULTI;
	w->count = w->is_transaction ? fill_transaction(w, s) : n;
}
