/* Commands that read one set. */
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/base/rand.h"
#include "exec/handlers.h"
#include "types/set/command/set_common.h"
#include "util/collection_scan.h"

enum {
	REPLY_CHECK_BYTES = 64 << 10,
};

bool set_reply_member(struct set_member *m, void *arg)
{
	struct set_reply *r = arg;
	struct buf *out = r->x->reply;
	if (m->len >= REPLY_CHECK_BYTES) {
		r->is_refused = !exec_may_reply_element(r->x, m->len + REPLY_CHECK_BYTES);
		if (r->is_refused)
			return false;
		r->next_check = out->len + m->len + REPLY_CHECK_BYTES;
	}
	resp_write_bulk(out, m->bytes, m->len);
	if (out->len < r->next_check)
		return true;
	r->is_refused = !exec_may_reply(r->x, MIN(out->len, (size_t)REPLY_CHECK_BYTES));
	r->next_check = out->len + REPLY_CHECK_BYTES;
	return !r->is_refused;
}

/* The set at argument 1, or NULL; false: it is something else. */
static bool lookup(struct exec *x, struct entry **ret)
{
	struct key k;
	exec_key(x, 1, &k);
	*ret = exec_lookup(x, &k);
	return exec_is_type(x, *ret, TYPE_SET);
}

void run_sismember(struct exec *x)
{
	struct entry *e;
	if (!lookup(x, &e))
		return;
	struct set_member m = set_arg_member(x, 2);
	resp_write_int(x->reply, e && set_holds(e, &m));
}

void run_smismember(struct exec *x)
{
	struct entry *e;
	if (!lookup(x, &e))
		return;
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++) {
		struct set_member m = set_arg_member(x, i);
		resp_write_int(x->reply, e && set_holds(e, &m));
	}
}

void run_scard(struct exec *x)
{
	struct entry *e;
	if (lookup(x, &e))
		resp_write_int(x->reply, e ? (int64_t)set_count(e) : 0);
}

void run_smembers(struct exec *x)
{
	struct entry *e;
	struct set_reply r = { .x = x };
	if (!lookup(x, &e))
		return;
	resp_write_set_head(x->reply, x->resp, e ? set_count(e) : 0);
	if (e)
		(void)set_each(e, set_reply_member, &r);
}

/* ---- SRANDMEMBER ---- */

/* The shard's generator, for many draws. */
static struct rng rng_begin(const struct exec *x)
{
	struct rng rng;
	memcpy(&rng, x->sh->rng_state, sizeof(rng));
	return rng;
}

static void rng_end(struct exec *x, const struct rng *rng)
{
	memcpy(x->sh->rng_state, rng, sizeof(*rng));
}

/* Draws with replacement. */
static void reply_draws(struct exec *x, const struct entry *e, uint64_t n)
{
	char digits[NUM_I64_MAX];
	struct set_reply r = { .x = x };
	resp_write_array_head(x->reply, n);
	for (bool goes_on = true; n > 0 && goes_on; n--) {
		struct set_member m = set_random(x->sh, e, digits);
		goes_on = set_reply_member(&m, &r);
	}
}

struct choice {
	struct set_reply reply;
	struct set_draw draw;
};

static bool choose(struct set_member *m, void *arg)
{
	struct choice *c = arg;
	if (!set_draw_takes(&c->draw))
		return true;
	return set_reply_member(m, &c->reply) && c->draw.wanted > 0;
}

static void reply_choice(struct exec *x, const struct entry *e, uint64_t n, uint64_t count)
{
	struct choice c = { .reply = { .x = x }, .draw = { rng_begin(x), n, count } };
	(void)set_each(e, choose, &c);
	rng_end(x, &c.draw.rng);
}

/* Few of many: draws, and again if it was drawn before. Only in tables, where a member keeps its
 * place. */
static void reply_few(struct exec *x, const struct entry *e, uint64_t n)
{
	char digits[NUM_I64_MAX];
	struct set_reply r = { .x = x };
	uint64_t slots = 8;
	while (slots < 2 * n)
		slots *= 2;
	const uint8_t **seen = mem_calloc(slots, sizeof(*seen));
	for (bool goes_on = true; n > 0 && goes_on;) {
		struct set_member m = set_random(x->sh, e, digits);
		uint64_t at = ((uintptr_t)m.bytes >> 4) * 0x9e3779b97f4a7c15ull >> 32 & (slots - 1);
		while (seen[at] != NULL && seen[at] != m.bytes)
			at = (at + 1) & (slots - 1);
		if (seen[at] != NULL)
			continue;
		seen[at] = m.bytes;
		n--;
		goes_on = set_reply_member(&m, &r);
	}
	mem_free(seen);
}

static void reply_several(struct exec *x, const struct entry *e, uint64_t n)
{
	/* Above a third of all, looking at each member once is cheaper. */
	enum { FEW_PART = 3 };
	uint64_t count = set_count(e);
	bool is_few = entry_encoding(e) == ENCODING_HASHTABLE && n < count / FEW_PART;
	if (n > count)
		n = count;
	if (!exec_may_reply(x, n * sizeof(uint64_t)))
		return;
	resp_write_array_head(x->reply, n);
	if (is_few)
		reply_few(x, e, n);
	else
		reply_choice(x, e, n, count);
}

static void random_with_count(struct exec *x)
{
	struct entry *e;
	int64_t n;
	if (!exec_i64(x, 2, NULL, &n))
		return;
	if (n == INT64_MIN) {
		exec_errorf(x,
			    "ERR value is out of range, value must between %" PRId64
			    " and %" PRId64,
			    -INT64_MAX, INT64_MAX);
		return;
	}
	if (!lookup(x, &e))
		return;
	if (!e || n == 0)
		resp_write_array_head(x->reply, 0);
	else if (n > 0)
		reply_several(x, e, (uint64_t)n);
	else if (exec_may_reply(x,
				(uint64_t)-n < UINT64_MAX / 8 ? (uint64_t)-n * 8 : UINT64_MAX / 8))
		reply_draws(x, e, (uint64_t)-n);
}

void run_srandmember(struct exec *x)
{
	char digits[NUM_I64_MAX];
	struct entry *e;
	if (x->argc == 3) {
		random_with_count(x);
		return;
	}
	if (x->argc > 3) {
		exec_error(x, ERR_SYNTAX);
		return;
	}
	if (!lookup(x, &e))
		return;
	if (!e) {
		resp_write_nil(x->reply, x->resp);
		return;
	}
	struct set_member m = set_random(x->sh, e, digits);
	resp_write_bulk(x->reply, m.bytes, m.len);
}

/* ---- SSCAN ---- */

static bool scan_visit(struct set_member *m, void *arg)
{
	struct collection_scan *s = arg;
	if (collection_scan_takes(s, m->bytes, m->len))
		collection_scan_put(s, m->bytes, m->len);
	return true;
}

static uint64_t scan_step(const struct entry *e, uint64_t cursor, struct collection_scan *s)
{
	return set_scan(e, cursor, scan_visit, s);
}

void run_sscan(struct exec *x)
{
	struct entry *e;
	uint64_t cursor;
	if (exec_cursor(x, 2, &cursor) && lookup(x, &e))
		collection_scan(x, e, cursor, scan_step, NULL);
}
