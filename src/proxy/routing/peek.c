/* Only "this key has nothing" is ever relied on. Whatever else a read finds, a torn one included,
 * makes the key's shard a candidate, and its worker looks again. */
#include "routing/routing.h"

#include <string.h>

#include "budget.h"
#include "bulkhead/base/clock.h"
#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/mesh/page.h"
#include "types/stream/store/reader_stream.h"

/* ---- one key ---- */

static bool parse_id(const struct arg *a, struct stream_id *id)
{
	const char *text = (const char *)a->ptr, *dash = memchr(text, '-', a->len);
	const size_t ms_len = dash ? (size_t)(dash - text) : a->len;
	id->seq = 0;
	return a->len < 2 * NUM_I64_MAX && num_parse_u64(text, ms_len, &id->ms) &&
	       (!dash || num_parse_u64(dash + 1, a->len - ms_len - 1, &id->seq));
}

static struct stream_name name_of(const struct arg *a)
{
	return (struct stream_name){ a->ptr, a->len };
}

/* `e` is NULL for an absent key. A missing group is an error, and a missing consumer is created. */
static bool stream_has_nothing(const struct pop_form *f, const struct arg *argv, uint32_t i,
			       const struct read_entry *e, struct peek_key *k)
{
	const struct arg *id = &argv[f->first_key + f->key_count + i], *group = &argv[f->group_arg];
	struct stream_id after;
	uint64_t length = 0;
	if (e && !arena_read_stream(e, &length, &k->last_id))
		return false;
	if (f->group_arg != 0) {
		if (!e || !arg_is(id, ">") ||
		    !arena_read_group(e, name_of(group), name_of(group + 1), &after))
			return false;
	} else if (!parse_id(id, &after)) {
		return arg_is(id, "$");
	}
	return length == 0 || stream_id_compare(k->last_id, after) <= 0;
}

/* Fills in the i-th key. The result counts only while its version lasts. */
static bool has_nothing(struct peek *pk, unsigned db, const struct arg *argv, uint32_t i)
{
	const struct arg *name = &argv[pk->form.first_key + i];
	struct peek_key *k = &pk->keys[i];
	struct read_entry e;
	struct key key;
	key_init(&key, name->ptr, name->len);
	*k = (struct peek_key){ .shard = partition_shard(key.partition, proxy.shard_count),
				.partition = key.partition };
	k->has_queued_push = queued_has(QUEUED_PUSH, k->shard, &key); /* before the read */
	const struct arena_view *view = &proxy.shards[k->shard].view;
	if (!arena_read_begin(view, k->partition, &k->version))
		return false;
	const enum read_result result = arena_read_entry(view, db, &key, proxy.now_ms, &e);
	k->exists = result != READ_ABSENT;
	k->is_unreadable =
		result == READ_ASK && arena_read_is_valid(view, k->partition, k->version);
	if (pk->form.kind != POP_STREAMS || result == READ_ASK)
		return !k->exists;
	return stream_has_nothing(&pk->form, argv, i, k->exists ? &e : NULL, k);
}

/* Returns true if the key is unchanged, and no write that a client may depend on is queued. */
static bool is_current(const struct peek_key *k)
{
	const struct arena_view *view = &proxy.shards[k->shard].view;
	return arena_read_includes(view, bakery_write_horizon(proxy.pages, proxy.page_count,
							      k->shard, k->partition)) &&
	       !shardpage_is_in_round(view->page) &&
	       arena_read_is_valid(view, k->partition, k->version);
}

/* ---- the command ---- */

/* Refusals and outages are left to the two-phase commit, which waits or words the error. */
static bool begin(struct peek *pk, const struct command *cmd, uint64_t shards)
{
	for (; shards != 0; shards &= shards - 1) {
		const unsigned s = (unsigned)__builtin_ctzll(shards);
		struct shard_link *l = &proxy.shards[s];
		if (l->state != SHARD_UP || !shards_is_attached(l) || shards_refusal(s) ||
		    budget_refusal(l->page, cmd->flags, 0))
			return false;
		pk->epochs[s] = quiet_epoch(s);
	}
	pk->is_empty = true;
	pk->empty_shards = 0;
	return true;
}

/* Returns false if one shard is not enough. A queued write to a key's partition is probably a push
 * to that key; if that guess has failed, the partition is just busy. */
static bool read_keys(struct peek *pk, unsigned db, const struct arg *argv, struct peek_hint hint)
{
	for (pk->count = 0; pk->count < pk->form.key_count; pk->count++) {
		const struct peek_key *k = &pk->keys[pk->count];
		const bool looks_empty = has_nothing(pk, db, argv, pk->count);
		/* A command that is blocked already hears of queued pushes from their shards. */
		const bool is_pushed = (hint.expects_push && hint.pushed == pk->count) ||
				       (k->has_queued_push && (hint.is_new || !pk->form.blocks));
		if (looks_empty && !is_pushed && is_current(k)) {
			pk->empty_shards |= 1ull << k->shard;
			continue;
		}
		const bool may_be_empty = looks_empty || k->is_unreadable;
		if ((may_be_empty && hint.is_retry) || pk->form.kind == POP_MOVE ||
		    (!pk->is_empty && pk->home != k->shard))
			return false;
		pk->is_empty = false;
		pk->home = k->shard;
		if (pk->form.kind == POP_FIRST)
			break;
	}
	if (!pk->is_empty)
		pk->empty_shards &= ~(1ull << pk->home);
	for (uint32_t i = 0; pk->is_empty && i < pk->count; i++) {
		if (!is_current(&pk->keys[i]))
			return false;
	}
	return true;
}

/* Where replies wait for the disk or a majority, a key must not be empty by a write that can still
 * be lost. */
static bool is_durable(unsigned shard, uint64_t leadership)
{
	const struct shardpage *page = proxy.shards[shard].page;
	if (!cluster_mode(&proxy.settings).replies_need_majority) {
		const uint64_t end = atomic_load(&page->log.end);
		return atomic_load(&page->log.stable) >= end;
	}
	const uint64_t end = __atomic_load_n(&page->replica.end, __ATOMIC_ACQUIRE);
	return leadership != 0 && gossippage_commit_state(proxy.gossip, leadership, shard, end,
							  clock_mono_ms()) == COMMIT_DONE;
}

const struct peek *peek_keys(const struct client *c, unsigned db, const struct command *cmd,
			     uint32_t argc, const struct arg *argv, uint64_t shards,
			     struct peek_hint hint)
{
	static struct peek pk;
	if (!pop_form_parse(cmd, argc, argv, &pk.form) || !begin(&pk, cmd, shards))
		return NULL;
	/* Only workers track reads and announce misses. */
	if (cmd->id == COMMAND_xread &&
	    ((c->flags & CLIENT_TRACKS) || (proxy.settings.notify_keyspace_events & NOTIFY_MISS)))
		return NULL;
	const bool needs_majority = cluster_mode(&proxy.settings).replies_need_majority;
	const uint64_t leadership = needs_majority ? gossippage_leadership(proxy.gossip) : 0;
	if (!read_keys(&pk, db, argv, hint))
		return NULL;
	for (uint64_t s = pk.empty_shards; s != 0 && cluster_mode(&proxy.settings).holds_replies;
	     s &= s - 1) {
		if (!is_durable((unsigned)__builtin_ctzll(s), leadership))
			return NULL;
	}
	return &pk;
}

bool peek_will_block(const struct client *c, const struct command *cmd, uint32_t argc,
		     const struct arg *argv)
{
	static struct peek pk;
	if (shards_absent() != 0 || !pop_form_parse(cmd, argc, argv, &pk.form))
		return false;
	for (uint32_t i = 0; i < pk.form.key_count; i++) {
		const bool awaits_next =
			cmd->id == COMMAND_xread &&
			arg_is(&argv[pk.form.first_key + pk.form.key_count + i], "$");
		if (!awaits_next &&
		    (!has_nothing(&pk, c->db, argv, i) || (c->first && pk.keys[i].has_queued_push)))
			return false;
	}
	return true;
}
