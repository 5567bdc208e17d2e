/* Taking members from the ends of a sorted set, now or when there are some, and choosing some by
 * chance. */
#include <limits.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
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
	if (has_count && !exec_i64_within(x, 2, 0, INT64_MAX, ERR_NOT_POSITIVE, &n))
		return;
	if (!lookup_write(x, 1, TYPE_ZSET, &k, &e))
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

static void pop_pairs(struct exec *x, const struct key *k, struct entry *e, bool is_min, uint64_t n)
{
	pop(x, k, e, !is_min, n, ZSET_PAIRS);
}

static const struct mpop zmpop = {
	.type = TYPE_ZSET,
	.awaited = AWAIT_ZSET,
	.command = COMMAND_zmpop,
	.name = "zmpop",
	.head = "min",
	.tail = "max",
	.pop = pop_pairs,
};

void run_zmpop(struct exec *x)
{
	mpop_run(x, &zmpop, false);
}

void run_bzmpop(struct exec *x)
{
	mpop_run(x, &zmpop, true);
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
	if (!exec_timeout(x, x->argc - 1, &timeout_ms) ||
	    !lookup_poppable(x, 1, keys, TYPE_ZSET, &k, &e))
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
	struct rng rng = draws_begin(x);
	uint64_t v = rng_below(&rng, n);
	draws_end(x, &rng);
	return v;
}

/* n different ranks below `count` in random order: Floyd's choice (Bentley and Floyd 1987), then a
 * shuffle. */
static uint64_t *choose_ranks(struct exec *x, uint64_t n, uint64_t count)
{
	uint64_t *chosen = mem_alloc(n * sizeof(*chosen));
	struct drawn seen; /* of rank + 1 */
	drawn_init(&seen, n);
	for (uint64_t i = 0; i < n; i++) {
		uint64_t last = count - n + i, rank = random_below(x, last + 1);
		if (!drawn_add(&seen, rank + 1)) {
			rank = last;
			(void)drawn_add(&seen, rank + 1);
		}
		uint64_t at = random_below(x, i + 1);
		chosen[i] = chosen[at];
		chosen[at] = rank;
	}
	drawn_fini(&seen);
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
	struct entry *e;
	int64_t n = 0;
	bool with_scores = false;
	if (x->argc > 2 && !read_random_count(x, "withscores", &n, &with_scores))
		return;
	if (!lookup_read(x, 1, TYPE_ZSET, &e))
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
