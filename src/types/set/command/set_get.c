/* Commands that read one set. */
#include <sys/param.h>

#include "exec/exec.h"
#include "types/set/command/set_common.h"
#include "util/util.h"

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

void run_sismember(struct exec *x)
{
	struct entry *e;
	if (!lookup_read(x, 1, TYPE_SET, &e))
		return;
	struct set_member m = set_arg_member(x, 2);
	resp_write_int(x->reply, e && set_holds(e, &m));
}

void run_smismember(struct exec *x)
{
	struct entry *e;
	if (!lookup_read(x, 1, TYPE_SET, &e))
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
	if (lookup_read(x, 1, TYPE_SET, &e))
		resp_write_int(x->reply, e ? (int64_t)set_count(e) : 0);
}

void run_smembers(struct exec *x)
{
	struct entry *e;
	struct set_reply r = { .x = x };
	if (!lookup_read(x, 1, TYPE_SET, &e))
		return;
	resp_write_set_head(x->reply, x->resp, e ? set_count(e) : 0);
	if (e)
		(void)set_each(e, set_reply_member, &r);
}

/* ---- SRANDMEMBER ---- */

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
	struct choice c = { .reply = { .x = x }, .draw = { draws_begin(x), n, count } };
	(void)set_each(e, choose, &c);
	draws_end(x, &c.draw.rng);
}

/* Few of many: draws, and again if it was drawn before. Only in tables, where a member keeps its
 * place. */
static void reply_few(struct exec *x, const struct entry *e, uint64_t n)
{
	char digits[NUM_I64_MAX];
	struct set_reply r = { .x = x };
	struct drawn seen;
	drawn_init(&seen, n);
	for (bool goes_on = true; n > 0 && goes_on;) {
		struct set_member m = set_random(x->sh, e, digits);
		if (!drawn_add(&seen, (uintptr_t)m.bytes))
			continue;
		n--;
		goes_on = set_reply_member(&m, &r);
	}
	drawn_fini(&seen);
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
	if (!read_signed_count(x, 2, &n) || !lookup_read(x, 1, TYPE_SET, &e))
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
	if (!lookup_read(x, 1, TYPE_SET, &e))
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
	if (exec_cursor(x, 2, &cursor) && lookup_read(x, 1, TYPE_SET, &e))
		collection_scan(x, e, cursor, scan_step, NULL);
}
