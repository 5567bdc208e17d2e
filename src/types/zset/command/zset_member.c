/* Commands on single members of a sorted set. */

#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/zset/command/zset_args.h"
#include "util/util.h"

/* Scores of that many pairs are kept on the stack. */
enum { SCORES_ON_STACK = 64 };

/* ---- ZADD ---- */

struct add {
	unsigned flags; /* enum zset_add_flag */
	bool counts_changes;
	uint32_t first; /* argument of the first score */
	uint32_t n;     /* pairs */
};

static void read_add_flags(struct exec *x, struct add *a)
{
	static const struct {
		const char *word;
		unsigned flag;
	} words[] = {
		{ "nx", ZSET_ADD_NX }, { "xx", ZSET_ADD_XX },     { "gt", ZSET_ADD_GT },
		{ "lt", ZSET_ADD_LT }, { "incr", ZSET_ADD_INCR }, { "ch", 0 },
	};
	for (a->first = 2; a->first < x->argc; a->first++) {
		size_t i = 0;
		while (i < sizeof(words) / sizeof(words[0]) &&
		       !exec_arg_is(&x->argv[a->first], words[i].word))
			i++;
		if (i == sizeof(words) / sizeof(words[0]))
			return;
		a->flags |= words[i].flag;
		a->counts_changes |= words[i].flag == 0;
	}
}

static bool flags_fit(struct exec *x, const struct add *a)
{
	unsigned one_of = a->flags & (ZSET_ADD_NX | ZSET_ADD_GT | ZSET_ADD_LT);
	const char *error = NULL;
	if ((a->flags & ZSET_ADD_NX) && (a->flags & ZSET_ADD_XX))
		error = "ERR XX and NX options at the same time are not compatible";
	else if ((one_of & (one_of - 1)) != 0)
		error = "ERR GT, LT, and/or NX options at the same time are not compatible";
	else if ((a->flags & ZSET_ADD_INCR) && a->n > 1)
		error = "ERR INCR option supports a single increment-element pair";
	if (error != NULL)
		exec_error(x, error);
	return error == NULL;
}

static void reply_score(struct exec *x, bool is_there, double score)
{
	if (is_there)
		resp_write_double(x->reply, x->resp, score);
	else
		resp_write_nil(x->reply, x->resp);
}

static void notify_added(struct exec *x, const struct add *a, const struct key *k, int64_t changes)
{
	if (changes > 0)
		exec_notify(x, k, NOTIFY_ZSET, (a->flags & ZSET_ADD_INCR) ? "zincr" : "zadd");
}

static void add_pairs(struct exec *x, const struct add *a, const double *scores)
{
	struct key k;
	struct entry *e;
	int64_t added = 0, updated = 0;
	double score = 0;
	enum zset_added what = ZSET_SKIPPED;
	if (!lookup_write(x, 1, TYPE_ZSET, &k, &e))
		return;
	if (a->n > 1 && !exec_may_store(x, 0, a->n))
		return;
	for (uint32_t i = 0; i < a->n; i++) {
		const struct arg *member = &x->argv[a->first + i * 2 + 1];
		score = scores[i];
		e = mut_zset_add(x->sh, x->db, &k, e, member->ptr, member->len, a->flags, &score,
				 &what);
		if (what == ZSET_NAN) {
			notify_added(x, a, &k, added + updated);
			exec_error(x, "ERR resulting score is not a number (NaN)");
			return;
		}
		added += what == ZSET_ADDED;
		updated += what == ZSET_UPDATED;
	}
	notify_added(x, a, &k, added + updated);
	if (a->flags & ZSET_ADD_INCR)
		reply_score(x, what != ZSET_SKIPPED, score);
	else
		resp_write_int(x->reply, a->counts_changes ? added + updated : added);
}

static void add(struct exec *x, struct add *a)
{
	double few[SCORES_ON_STACK], *scores = few;
	uint32_t rest = x->argc - a->first, i = 0;
	a->n = rest / 2;
	if (rest == 0 || rest % 2 != 0) {
		exec_error(x, ERR_SYNTAX);
		return;
	}
	if (!flags_fit(x, a))
		return;
	if (a->n > SCORES_ON_STACK)
		scores = mem_alloc(a->n * sizeof(*scores));
	while (i < a->n && exec_double(x, a->first + i * 2, NULL, &scores[i]))
		i++;
	if (i == a->n)
		add_pairs(x, a, scores);
	if (scores != few)
		mem_free(scores);
}

void run_zadd(struct exec *x)
{
	struct add a = { 0 };
	read_add_flags(x, &a);
	add(x, &a);
}

void run_zincrby(struct exec *x)
{
	struct add a = { .flags = ZSET_ADD_INCR, .first = 2 };
	add(x, &a);
}

/* ---- others ---- */

void run_zrem(struct exec *x)
{
	struct key k;
	struct entry *e;
	int64_t removed = 0;
	if (!lookup_write(x, 1, TYPE_ZSET, &k, &e))
		return;
	size_t mark = notify_mark(x->sh);
	for (uint32_t i = 2; e != NULL && i < x->argc; i++) {
		bool is_found;
		e = mut_zset_remove(x->sh, x->db, &k, e, x->argv[i].ptr, x->argv[i].len, &is_found);
		removed += is_found;
	}
	if (removed > 0)
		notify_first(x->sh, mark, x->db, &k, NOTIFY_ZSET, "zrem");
	resp_write_int(x->reply, removed);
}

void run_zcard(struct exec *x)
{
	struct entry *e;
	if (lookup_read(x, 1, TYPE_ZSET, &e))
		resp_write_int(x->reply, e != NULL ? (int64_t)zset_count(e) : 0);
}

static void reply_score_of(struct exec *x, const struct entry *e, uint32_t i)
{
	double score = 0;
	bool is_there = e != NULL && zset_score(e, x->argv[i].ptr, x->argv[i].len, &score);
	reply_score(x, is_there, score);
}

void run_zscore(struct exec *x)
{
	struct entry *e;
	if (lookup_read(x, 1, TYPE_ZSET, &e))
		reply_score_of(x, e, 2);
}

void run_zmscore(struct exec *x)
{
	struct entry *e;
	if (!lookup_read(x, 1, TYPE_ZSET, &e))
		return;
	resp_write_array_head(x->reply, x->argc - 2);
	for (uint32_t i = 2; i < x->argc; i++)
		reply_score_of(x, e, i);
}

static void rank(struct exec *x, bool is_reverse)
{
	struct entry *e;
	uint64_t at;
	double score;
	bool with_score = x->argc == 4;
	if (x->argc > 4) {
		(void)refuse_arity(x);
		return;
	}
	if (with_score && !exec_arg_is(&x->argv[3], "withscore")) {
		exec_error(x, ERR_SYNTAX);
		return;
	}
	if (!lookup_read(x, 1, TYPE_ZSET, &e))
		return;
	if (e == NULL || !zset_rank(e, x->argv[2].ptr, x->argv[2].len, &at, &score)) {
		if (with_score)
			resp_write_nil_array(x->reply, x->resp);
		else
			resp_write_nil(x->reply, x->resp);
		return;
	}
	if (with_score)
		resp_write_array_head(x->reply, 2);
	resp_write_int(x->reply, (int64_t)(is_reverse ? zset_count(e) - 1 - at : at));
	if (with_score)
		resp_write_double(x->reply, x->resp, score);
}

void run_zrank(struct exec *x)
{
	rank(x, false);
}

void run_zrevrank(struct exec *x)
{
	rank(x, true);
}

/* ---- ZSCAN ---- */

static void scan_visit(const struct zset_element *element, void *arg)
{
	struct collection_scan *s = arg;
	char text[NUM_DOUBLE_MAX];
	if (!collection_scan_takes(s, element->bytes, element->len))
		return;
	collection_scan_put(s, element->bytes, element->len);
	if (!s->no_values)
		collection_scan_put(s, text, num_format_double(text, element->score));
}

static uint64_t scan_step(const struct entry *e, uint64_t cursor, struct collection_scan *s)
{
	return zset_scan(e, cursor, scan_visit, s);
}

void run_zscan(struct exec *x)
{
	uint64_t cursor;
	struct entry *e;
	if (exec_cursor(x, 2, &cursor) && lookup_read(x, 1, TYPE_ZSET, &e))
		collection_scan(x, e, cursor, scan_step, "noscores");
}
