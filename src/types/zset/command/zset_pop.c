/* Taking members from the ends of a sorted set, now or when there are some, and choosing some by
 * chance. */
#include <limits.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/command/may_pop.h"
#include "bulkhead/resp/writer.h"
#include "exec/handlers.h"
#include "types/zset/command/zset_args.h"

/* Members that a reply is made of before memory is asked for again. */
enum { REPLY_STEP = 1024 };

/* ---- popping ---- */

/* Writes n members from an end, in the order in which they go, and removes them. */
static void pop(struct exec *x, const struct key *k, struct entry *e, bool is_max, uint64_t n,
		enum zset_form form)
{
	uint64_t count = zset_count(e);
	struct zset_iter it;
	struct zset_element element;
	n = n < count ? n : count;
	if (!exec_may_reply(x, zset_reply_bytes(n, 0)))
		return;
	zset_reply_head(x, form, n);
	zset_iter_init(&it, e, is_max ? count - 1 : 0, is_max);
	for (uint64_t i = 0; i < n && zset_iter_next(&it, &element); i++) {
		if ((i % REPLY_STEP == REPLY_STEP - 1 || element.len > REPLY_STEP) &&
		    !exec_may_reply_element(x, zset_reply_bytes(n - i, element.len)))
			return;
		zset_reply_element(x, form, &element);
	}
	exec_notify(x, k, NOTIFY_ZSET, is_max ? "zpopmax" : "zpopmin");
	(void)mut_zset_remove_range(x->sh, x->db, k, e, is_max ? count - n : 0, n);
}

static void pop_end(struct exec *x, bool is_max)
{
	struct key k;
	struct entry *e;
	int64_t n = 1;
	bool has_count = x->argc == 3;
	if (x->argc > 3) {
		exec_error(x, ERR_SYNTAX);
		return;
	}
	if (has_count) {
		const char *error = "ERR value is out of range, must be positive";
		if (!exec_i64(x, 2, error, &n))
			return;
		if (n < 0) {
			exec_error(x, error);
			return;
		}
	}
	if (!zset_lookup_write(x, 1, &k, &e))
		return;
	if (e == NULL || n == 0)
		resp_write_array_head(x->reply, 0);
	else
		pop(x, &k, e, is_max, (uint64_t)n,
		    has_count && x->resp == 3 ? ZSET_PAIRS : ZSET_FLAT);
}

void run_zpopmin(struct exec *x)
{
	pop_end(x, false);
}

void run_zpopmax(struct exec *x)
{
	pop_end(x, true);
}

static bool read_positive(struct exec *x, uint32_t i, const char *error, int64_t *ret)
{
	if (!exec_i64(x, i, error, ret))
		return false;
	if (*ret > 0)
		return true;
	exec_error(x, error);
	return false;
}

/* From the word MIN or MAX on. */
static bool read_mpop_options(struct exec *x, uint32_t i, bool *ret_is_max, int64_t *ret_n)
{
	bool has_count = false;
	*ret_n = 1;
	*ret_is_max = exec_arg_is(&x->argv[i], "max");
	if (!*ret_is_max && !exec_arg_is(&x->argv[i], "min")) {
		exec_error(x, ERR_SYNTAX);
		return false;
	}
	for (i++; i < x->argc; i += 2) {
		if (has_count || i + 1 >= x->argc || !exec_arg_is(&x->argv[i], "count")) {
			exec_error(x, ERR_SYNTAX);
			return false;
		}
		has_count = true;
		if (!read_positive(x, i + 1, "ERR count should be greater than 0", ret_n))
			return false;
	}
	return true;
}

/* Its shard gives the whole reply. */
static void pop_foreign(struct exec *x, const struct key *k, bool is_max, int64_t n)
{
	char digits[NUM_I64_MAX];
	size_t len = num_format_i64(digits, n);
	const struct arg argv[] = {
		arg_of_text("zmpop"), arg_of_text("1"),
		exec_key_arg(k),      arg_of_text(is_max ? "max" : "min"),
		arg_of_text("count"), { (const uint8_t *)digits, (uint32_t)len }
	};
	(void)exec_ship(x, k, COMMAND_zmpop, 6, argv, x->reply);
}

/* The first sorted set with members that the `count` arguments from `first` on name; *ret NULL:
 * there is none. False after WRONGTYPE. */
static bool find_first(struct exec *x, uint32_t first, uint32_t count, struct key *k,
		       struct entry **ret)
{
	*ret = NULL;
	for (uint32_t i = first; i < first + count && *ret == NULL; i++) {
		exec_key(x, i, k);
		*ret = exec_lookup_write(x, k);
		if (!exec_is_type(x, *ret, TYPE_ZSET))
			return false;
		if (*ret != NULL && !exec_may_pop(x, k))
			*ret = NULL;
	}
	return true;
}

/* The number of keys is argument `at`, and the keys follow. */
static bool read_mpop(struct exec *x, uint32_t at, uint32_t *ret_keys, bool *ret_is_max,
		      int64_t *ret_n)
{
	int64_t keys;
	if (!read_positive(x, at, "ERR numkeys should be greater than 0", &keys))
		return false;
	if (keys > (int64_t)x->argc - at - 2) {
		exec_error(x, ERR_SYNTAX);
		return false;
	}
	*ret_keys = (uint32_t)keys;
	return read_mpop_options(x, at + 1 + (uint32_t)keys, ret_is_max, ret_n);
}

static void pop_with_key(struct exec *x, const struct key *k, struct entry *e, bool is_max,
			 int64_t n)
{
	if (!exec_is_own(x, k)) {
		pop_foreign(x, k, is_max, n);
		return;
	}
	resp_write_array_head(x->reply, 2);
	resp_write_bulk(x->reply, k->ptr, k->len);
	pop(x, k, e, is_max, (uint64_t)n, ZSET_PAIRS);
}

void run_zmpop(struct exec *x)
{
	uint32_t keys;
	int64_t n;
	bool is_max;
	struct key k;
	struct entry *e;
	if (!read_mpop(x, 1, &keys, &is_max, &n) || !find_first(x, 2, keys, &k, &e))
		return;
	if (e == NULL)
		resp_write_nil_array(x->reply, x->resp);
	else
		pop_with_key(x, &k, e, is_max, n);
}

void run_bzmpop(struct exec *x)
{
	uint32_t keys;
	int64_t n;
	uint64_t timeout_ms;
	bool is_max;
	struct key k;
	struct entry *e;
	if (!read_mpop(x, 2, &keys, &is_max, &n) || !exec_timeout(x, 1, &timeout_ms) ||
	    !find_first(x, 3, keys, &k, &e))
		return;
	if (e != NULL)
		pop_with_key(x, &k, e, is_max, n);
	else if (!exec_wait(x, AWAIT_ZSET, 3, keys, 1, timeout_ms))
		resp_write_nil_array(x->reply, x->resp);
}

/* ---- BZPOPMIN, BZPOPMAX ---- */

/* The key, then the member and its score without a head of their own. */
static void pop_one(struct exec *x, const struct key *k, struct entry *e, bool is_max)
{
	struct zset_iter it;
	struct zset_element element;
	uint64_t rank = is_max ? zset_count(e) - 1 : 0;
	zset_iter_init(&it, e, rank, false);
	(void)zset_iter_next(&it, &element);
	if (!exec_may_reply_element(x, zset_reply_bytes(1, element.len)))
		return;
	zset_reply_element(x, ZSET_FLAT, &element);
	exec_notify(x, k, NOTIFY_ZSET, is_max ? "zpopmax" : "zpopmin");
	(void)mut_zset_remove_range(x->sh, x->db, k, e, rank, 1);
}

static void pop_one_foreign(struct exec *x, const struct key *k, bool is_max)
{
	const struct arg argv[] = { arg_of_text(is_max ? "zpopmax" : "zpopmin"), exec_key_arg(k) };
	struct buf reply = { 0 };
	struct resp_head head;
	if (exec_ship(x, k, is_max ? COMMAND_zpopmax : COMMAND_zpopmin, 2, argv, &reply) &&
	    resp_read_head(reply.data, reply.len, &head) == RESP_READ_DONE)
		buf_append(x->reply, reply.data + head.bytes, reply.len - head.bytes);
	buf_free(&reply);
}

static void pop_one_or_wait(struct exec *x, bool is_max)
{
	struct key k;
	struct entry *e;
	uint64_t timeout_ms;
	uint32_t keys = x->argc - 2;
	if (!exec_timeout(x, x->argc - 1, &timeout_ms) || !find_first(x, 1, keys, &k, &e))
		return;
	if (e == NULL) {
		if (!exec_wait(x, AWAIT_ZSET, 1, keys, 1, timeout_ms))
			resp_write_nil_array(x->reply, x->resp);
		return;
	}
	resp_write_array_head(x->reply, 3);
	resp_write_bulk(x->reply, k.ptr, k.len);
	if (exec_is_own(x, &k))
		pop_one(x, &k, e, is_max);
	else
		pop_one_foreign(x, &k, is_max);
}

void run_bzpopmin(struct exec *x)
{
	pop_one_or_wait(x, false);
}

void run_bzpopmax(struct exec *x)
{
	pop_one_or_wait(x, true);
}

/* ---- ZRANDMEMBER ---- */

static void reply_rank(struct exec *x, enum zset_form form, const struct entry *e, uint64_t rank)
{
	struct zset_iter it;
	struct zset_element element = { 0 };
	zset_iter_init(&it, e, rank, false);
	(void)zset_iter_next(&it, &element);
	zset_reply_element(x, form, &element);
}

static uint64_t random_below(struct exec *x, uint64_t n)
{
	struct rng rng;
	memcpy(&rng, x->sh->rng_state, sizeof(rng));
	uint64_t v = rng_below(&rng, n);
	memcpy(x->sh->rng_state, &rng, sizeof(rng));
	return v;
}

/* A set of ranks: open addressing, at most half full; 0 is free, so it holds rank + 1. */
struct ranks {
	uint64_t *slot;
	uint64_t mask;
};

static bool ranks_add(struct ranks *r, uint64_t rank)
{
	uint64_t at = (rank + 1) * 0x9e3779b97f4a7c15ull >> 17;
	for (;; at++) {
		uint64_t *slot = &r->slot[at & r->mask];
		if (*slot == rank + 1)
			return false;
		if (*slot == 0) {
			*slot = rank + 1;
			return true;
		}
	}
}

/* n different ranks below `count` in random order: Floyd's choice (Bentley and Floyd 1987), then a
 * shuffle. */
static uint64_t *choose_ranks(struct exec *x, uint64_t n, uint64_t count)
{
	uint64_t *chosen = mem_alloc(n * sizeof(*chosen));
	struct ranks r = { .mask = 7 };
	while (r.mask < n * 2)
		r.mask = r.mask * 2 + 1;
	r.slot = mem_calloc(r.mask + 1, sizeof(*r.slot));
	for (uint64_t i = 0; i < n; i++) {
		uint64_t last = count - n + i, rank = random_below(x, last + 1);
		if (!ranks_add(&r, rank)) {
			rank = last;
			(void)ranks_add(&r, rank);
		}
		uint64_t at = random_below(x, i + 1);
		chosen[i] = chosen[at];
		chosen[at] = rank;
	}
	mem_free(r.slot);
	return chosen;
}

static void reply_different(struct exec *x, enum zset_form form, const struct entry *e, uint64_t n)
{
	uint64_t count = zset_count(e);
	struct zset_iter it;
	struct zset_element element;
	n = n < count ? n : count;
	if (!exec_may_reply(x, zset_reply_bytes(n, 0)))
		return;
	zset_reply_head(x, form, n);
	if (n == count) {
		zset_iter_init(&it, e, 0, false);
		while (zset_iter_next(&it, &element))
			zset_reply_element(x, form, &element);
		return;
	}
	uint64_t *chosen = choose_ranks(x, n, count);
	for (uint64_t i = 0; i < n; i++)
		reply_rank(x, form, e, chosen[i]);
	mem_free(chosen);
}

/* The same member may come more than once: the reply may be far larger than the set. */
static void reply_any(struct exec *x, enum zset_form form, const struct entry *e, uint64_t n)
{
	uint64_t count = zset_count(e), each = 0;
	if (n > RESP_COUNT_MAX / 2) {
		exec_error(x, "ERR value is out of range");
		return;
	}
	if (!exec_may_reply(x, zset_reply_bytes(n, 0)))
		return;
	zset_reply_head(x, form, n);
	for (uint64_t i = 0; i < n; i++) {
		uint64_t before = x->reply->len;
		reply_rank(x, form, e, random_below(x, count));
		each = x->reply->len - before > each ? x->reply->len - before : each;
		if ((i % REPLY_STEP == 0 || each > REPLY_STEP) &&
		    !exec_may_reply(x, (n - i - 1 < REPLY_STEP ? n - i - 1 : REPLY_STEP) * each))
			return;
	}
}

void run_zrandmember(struct exec *x)
{
	struct key k;
	struct entry *e;
	int64_t n = 0;
	bool with_scores = x->argc == 4;
	if (x->argc > 2) {
		if (!exec_i64(x, 2, NULL, &n))
			return;
		if (n == INT64_MIN) {
			exec_errorf(x,
				    "ERR value is out of range, value must between %lld and %lld",
				    -(long long)INT64_MAX, (long long)INT64_MAX);
			return;
		}
		if (x->argc > 4 || (with_scores && !exec_arg_is(&x->argv[3], "withscores"))) {
			exec_error(x, ERR_SYNTAX);
			return;
		}
		if (with_scores && (n < -INT64_MAX / 2 || n > INT64_MAX / 2)) {
			exec_error(x, "ERR value is out of range");
			return;
		}
	}
	if (!zset_lookup(x, 1, &k, &e))
		return;
	enum zset_form form = zset_form_of(x, with_scores);
	if (x->argc == 2 && e == NULL)
		resp_write_nil(x->reply, x->resp);
	else if (x->argc == 2)
		reply_rank(x, ZSET_MEMBERS, e, random_below(x, zset_count(e)));
	else if (e == NULL || n == 0)
		resp_write_array_head(x->reply, 0);
	else if (n > 0)
		reply_different(x, form, e, (uint64_t)n);
	else
		reply_any(x, form, e, (uint64_t)-n);
}
