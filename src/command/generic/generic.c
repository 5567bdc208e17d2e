/* Commands that work on keys whatever they hold: removing, counting, listing. */

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "generic/generic.h"
#include "util/util.h"

enum { RANDOMKEY_TRIES = 100 }; /* as Redis, when nearly all keys have expired */

static bool remove_foreign(struct exec *x, const struct key *k)
{
	const struct arg argv[] = { arg_of_text("del"), exec_key_arg(k) };
	return exec_ship(x, k, COMMAND_del, 2, argv, NULL);
}

/* Sends the shard its keys in one command like x, and adds the result to *count. */
static bool count_on(struct exec *x, unsigned shard, struct arg *argv, int64_t *count)
{
	struct key k, its = { 0 };
	struct buf reply = { 0 };
	struct resp_head head;
	uint32_t argc = 0;
	argv[argc++] = arg_of_text(x->cmd->name);
	for (uint32_t i = 1; i < x->argc; i++) {
		exec_key(x, i, &k);
		if (partition_shard(k.partition, x->shards) != shard)
			continue;
		its = k;
		argv[argc++] = x->argv[i];
	}
	bool is_good = argc == 1 || exec_ship(x, &its, x->cmd->id, argc, argv, &reply);
	if (is_good && argc > 1 && resp_read_head(reply.data, reply.len, &head) == RESP_READ_DONE)
		*count += head.value;
	buf_free(&reply);
	return is_good;
}

static bool count_by_shard(struct exec *x, int64_t *count)
{
	struct arg *argv = mem_alloc(x->argc * sizeof(*argv));
	uint64_t shards = x->home->shards & ~(1ull << x->sh->index);
	bool is_good = true;
	for (; shards != 0 && is_good; shards &= shards - 1)
		is_good = count_on(x, (unsigned)__builtin_ctzll(shards), argv, count);
	mem_free(argv);
	return is_good;
}

/* A coordinator looks up other shards' keys itself and defers a command for each. With many keys, a
 * round trip to each shard costs less. */
static bool counts_by_shard(const struct exec *x)
{
	enum { DEFERRED_PER_SHARD = 32 };
	return x->home && x->argc > DEFERRED_PER_SHARD * x->shards;
}

static void remove_keys(struct exec *x)
{
	bool is_by_shard = counts_by_shard(x);
	int64_t removed = 0;
	for (uint32_t i = 1; i < x->argc; i++) {
		struct key k;
		exec_key(x, i, &k);
		if (is_by_shard && !exec_is_own(x, &k))
			continue;
		struct entry *e = exec_lookup_write(x, &k);
		if (!e)
			continue;
		if (exec_is_own(x, &k))
			mut_key_remove(x->sh, x->db, &k, e, REMOVE_DELETED);
		else if (!remove_foreign(x, &k))
			return;
		removed++;
	}
	if (!is_by_shard || count_by_shard(x, &removed))
		resp_write_int(x->reply, removed);
}

void run_del(struct exec *x)
{
	remove_keys(x);
}

void run_unlink(struct exec *x)
{
	remove_keys(x);
}

void run_exists(struct exec *x)
{
	int64_t found = 0;
	for (uint32_t i = 1; i < x->argc; i++) {
		struct key k;
		exec_key(x, i, &k);
		found += exec_peek(x, &k) != NULL;
	}
	resp_write_int(x->reply, found);
}

static bool touch_foreign(struct exec *x, const struct key *k)
{
	const struct arg argv[] = { arg_of_text("touch"), exec_key_arg(k) };
	const bool exists = exec_lookup_write(x, k) != NULL;
	return !x->is_aborted && exec_ship(x, k, COMMAND_touch, 2, argv, NULL) && exists;
}

void run_touch(struct exec *x)
{
	const bool is_by_shard = counts_by_shard(x);
	int64_t found = 0;
	for (uint32_t i = 1; i < x->argc && !x->is_aborted; i++) {
		struct key k;
		exec_key(x, i, &k);
		/* The one command that counts as use for a client in NO-TOUCH mode too. */
		if (exec_is_own(x, &k))
			found += mut_lookup_read(x->sh, x->db, &k, true) != NULL;
		else if (x->home && !is_by_shard)
			found += touch_foreign(x, &k);
	}
	if (!x->is_aborted && (!is_by_shard || count_by_shard(x, &found)))
		resp_write_int(x->reply, found);
}

void run_type(struct exec *x)
{
	struct key k;
	exec_key(x, 1, &k);
	struct entry *e = exec_peek(x, &k);
	resp_write_simple(x->reply, e ? value_type_name(entry_type(e)) : "none");
}

/* ---- listing ---- */

struct keys_walk {
	struct exec *x;
	struct glob pattern;
	bool has_pattern;
	size_t count;
};

static void list_key(struct entry *e, void *arg)
{
	struct keys_walk *w = arg;
	uint32_t len;
	const uint8_t *key = entry_key(e, &len);
	if ((w->has_pattern && !glob_matches(&w->pattern, key, len)) || exec_walk_skips(w->x, e))
		return;
	if (w->x->is_error || !exec_may_reply(w->x, len))
		return;
	resp_write_bulk(w->x->reply, key, len);
	w->count++;
}

void run_keys(struct exec *x)
{
	struct keys_walk w = { .x = x };
	const struct key_scope *scope = scope_current();
	unsigned last = partition_first(x->sh->index + 1, x->shards) - 1;
	uint64_t cursor = (uint64_t)partition_first(x->sh->index, x->shards) << 48;
	size_t at = x->reply->len;
	if (!pattern_read(x, &x->argv[1], false, &w.pattern))
		return;
	w.has_pattern = !exec_arg_is(&x->argv[1], "*");
	while (cursor >> 48 <= last && !x->is_error)
		cursor = scope_scan(scope, x->sh, x->db, cursor, last, list_key, &w);
	if (!x->is_error)
		resp_insert_head(x->reply, at, x->resp, '*', w.count);
	glob_fini(&w.pattern);
	exec_walk_end(x);
}

void run_shard_dbsize(struct exec *x)
{
	resp_write_int(x->reply, (int64_t)scope_count(scope_current(), x->sh, x->db));
}

void run_shard_randomkey(struct exec *x)
{
	const struct key_scope *scope = scope_current();
	for (unsigned i = 0; i < RANDOMKEY_TRIES; i++) {
		struct key k;
		uint32_t len;
		const struct entry *e = scope_random(scope, x->sh, x->db);
		if (!e)
			break;
		const uint8_t *name = entry_key(e, &len);
		key_init(&k, name, len);
		/* Removes a key that has expired, so the next try has better odds. */
		if (mut_lookup_write(x->sh, x->db, &k)) {
			resp_write_bulk(x->reply, name, len);
			return;
		}
	}
	resp_write_nil(x->reply, x->resp);
}
