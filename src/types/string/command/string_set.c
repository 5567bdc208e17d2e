/* SET and its relatives: commands that store whole strings. */
#include <limits.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/watch.h"
#include "exec/exec.h"
#include "types/string/command/string_options.h"

static void store(struct exec *x, const struct key *k, struct entry *old, uint32_t value,
		  uint64_t expire_ms)
{
	const struct arg *a = &x->argv[value];
	bool has_expiry = expire_ms != TTL_NONE && expire_ms != TTL_KEEP;
	/* A time that has passed: the key would only be stored to expire at once. */
	bool is_over = has_expiry && expire_ms <= shard_expiry_ms(x->sh);
	notify_overwritten(x->sh, x->db, k, notify_type_of(old), TYPE_STRING);
	if (!is_over)
		mut_string_set(x->sh, x->db, k, old, a->ptr, a->len, expire_ms);
	else
		watch_touch(x->sh, x->db, k);
	exec_notify(x, k, NOTIFY_STRING, "set");
	if (has_expiry)
		exec_notify(x, k, NOTIFY_GENERIC, "expire");
	if (is_over && old)
		mut_key_remove(x->sh, x->db, k, old, REMOVE_EXPIRED);
	else if (is_over)
		exec_notify(x, k, NOTIFY_EXPIRED, "expired");
}

void run_set(struct exec *x)
{
	struct string_options o;
	uint64_t expire = TTL_NONE;
	struct key k;
	if (!string_read_options(x, FOR_SET, 3, &o))
		return;
	if (o.expiry == EXPIRY_KEEP)
		expire = TTL_KEEP;
	else if (o.expiry != EXPIRY_UNSET && !string_expiry(x, o.expiry, o.expiry_arg, &expire))
		return;
	exec_key(x, 1, &k);
	struct entry *e = o.get ? exec_lookup(x, &k) : exec_lookup_write(x, &k);
	if ((o.get || o.condition.kind >= IF_EQUAL) && !exec_is_string(x, e))
		return;
	if (o.get && !exec_reply_string(x, e))
		return;
	if (!string_condition_holds(x, &o.condition, e)) {
		if (!o.get)
			resp_write_nil(x->reply, x->resp);
		return;
	}
	store(x, &k, e, 2, expire);
	if (!o.get)
		resp_write_ok(x->reply);
}

void run_setnx(struct exec *x)
{
	struct key k;
	exec_key(x, 1, &k);
	bool is_free = exec_lookup_write(x, &k) == NULL;
	if (is_free)
		store(x, &k, NULL, 2, TTL_NONE);
	resp_write_int(x->reply, is_free);
}

static void set_with_expiry(struct exec *x, enum expiry_option kind)
{
	struct key k;
	uint64_t expire;
	if (!string_expiry(x, kind, 2, &expire))
		return;
	exec_key(x, 1, &k);
	store(x, &k, exec_lookup_write(x, &k), 3, expire);
	resp_write_ok(x->reply);
}

void run_setex(struct exec *x)
{
	set_with_expiry(x, EXPIRY_EX);
}

void run_psetex(struct exec *x)
{
	set_with_expiry(x, EXPIRY_PX);
}

void run_getset(struct exec *x)
{
	struct key k;
	exec_key(x, 1, &k);
	struct entry *e = exec_lookup(x, &k);
	if (!exec_is_string(x, e) || !exec_reply_string(x, e))
		return;
	store(x, &k, e, 2, TTL_NONE);
}

static bool pairs_are_complete(struct exec *x)
{
	return x->argc % 2 == 1 || refuse_arity(x);
}

/* Stores the pairs of this shard, of those in the arguments from `first` to before `end`. */
static void store_pairs(struct exec *x, uint32_t first, uint32_t end, uint64_t expire_ms)
{
	for (uint32_t i = first; i < end; i += 2) {
		struct key k;
		exec_key(x, i, &k);
		if (!exec_is_own(x, &k))
			continue;
		store(x, &k, exec_lookup_write(x, &k), i + 1, expire_ms);
	}
}

/* Gives the other shard its pairs, by MSETEX. */
static bool ship_to(struct exec *x, unsigned shard, uint32_t first, uint32_t end,
		    uint64_t expire_ms, struct arg *argv)
{
	char count[NUM_I64_MAX], expire[NUM_I64_MAX];
	struct key k, its = { 0 };
	uint32_t argc = 2;
	for (uint32_t i = first; i < end; i += 2) {
		exec_key(x, i, &k);
		if (partition_shard(k.partition, x->shards) != shard)
			continue;
		its = k;
		argv[argc++] = x->argv[i];
		argv[argc++] = x->argv[i + 1];
	}
	if (argc == 2)
		return true;
	argv[0] = arg_of_text("msetex");
	(void)num_format_i64(count, (argc - 2) / 2);
	argv[1] = arg_of_text(count);
	if (expire_ms == TTL_KEEP) {
		argv[argc++] = arg_of_text("keepttl");
	} else if (expire_ms != TTL_NONE) {
		(void)num_format_i64(expire, (int64_t)expire_ms);
		argv[argc++] = arg_of_text("pxat");
		argv[argc++] = arg_of_text(expire);
	}
	return exec_ship(x, &its, COMMAND_msetex, argc, argv, NULL);
}

/* The same for what is not this shard's. */
static bool ship_pairs(struct exec *x, uint32_t first, uint32_t end, uint64_t expire_ms)
{
	enum { WORDS_MORE = 4 };
	if (!x->home)
		return true;
	struct arg *argv = mem_alloc((end - first + WORDS_MORE) * sizeof(*argv));
	uint64_t shards = x->home->shards & ~(1ull << x->sh->index);
	bool is_good = true;
	for (; shards != 0 && is_good; shards &= shards - 1)
		is_good =
			ship_to(x, (unsigned)__builtin_ctzll(shards), first, end, expire_ms, argv);
	mem_free(argv);
	return is_good;
}

void run_mset(struct exec *x)
{
	if (!pairs_are_complete(x))
		return;
	store_pairs(x, 1, x->argc, TTL_NONE);
	if (ship_pairs(x, 1, x->argc, TTL_NONE))
		resp_write_ok(x->reply);
}

void run_msetnx(struct exec *x)
{
	if (!pairs_are_complete(x))
		return;
	for (uint32_t i = 1; i < x->argc; i += 2) {
		struct key k;
		exec_key(x, i, &k);
		if (exec_lookup_write(x, &k)) {
			resp_write_int(x->reply, 0);
			return;
		}
	}
	store_pairs(x, 1, x->argc, TTL_NONE);
	if (ship_pairs(x, 1, x->argc, TTL_NONE))
		resp_write_int(x->reply, 1);
}

/* The number of pairs in argument 1, which are there. */
static bool read_pairs(struct exec *x, uint32_t *ret)
{
	const char *bad_number = "ERR invalid numkeys value";
	int64_t n;
	if (!exec_i64_within(x, 1, 1, INT_MAX, bad_number, &n))
		return false;
	if (2 * n > x->argc - 2)
		return refuse(x, "ERR wrong number of key-value pairs");
	*ret = (uint32_t)n;
	return true;
}

void run_msetex(struct exec *x)
{
	struct string_options o;
	uint64_t expire = TTL_NONE;
	uint32_t pairs;
	struct key k;
	if (!read_pairs(x, &pairs) || !string_read_options(x, FOR_MSETEX, 2 + 2 * pairs, &o))
		return;
	if (o.expiry == EXPIRY_KEEP)
		expire = TTL_KEEP;
	else if (o.expiry != EXPIRY_UNSET && !string_expiry(x, o.expiry, o.expiry_arg, &expire))
		return;
	for (uint32_t i = 0; i < pairs && o.condition.kind != CONDITION_NONE; i++) {
		exec_key(x, 2 + 2 * i, &k);
		if (!string_condition_holds(x, &o.condition, exec_lookup_write(x, &k))) {
			resp_write_int(x->reply, 0);
			return;
		}
	}
	store_pairs(x, 2, 2 + 2 * pairs, expire);
	if (ship_pairs(x, 2, 2 + 2 * pairs, expire))
		resp_write_int(x->reply, 1);
}
