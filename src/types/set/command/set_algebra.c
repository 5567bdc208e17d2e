/* Intersections, unions and differences of sets.
 *
 * The results of the …STORE forms are built as a new value beside the target, which may be one of
 * the sources, and take its place in the end.
 *
 *   intersection   each member of the smallest set is looked for in the others
 *   union          all members go to a bag without duplicates, or to the new set
 *   difference     each member of the first set is looked for in the others, or, if they are
 *                  smaller than that is dear, theirs are taken out of a bag with its members
 */
#include <stdlib.h>

#include "bulkhead/base/mem.h"
#include "exec/exec.h"
#include "types/set/command/set_bag.h"

/* Members looked at to estimate what a set takes. */
enum { SIZE_SAMPLES = 16 };

struct sources {
	struct exec *x;
	struct entry **sets; /* NULL: an absent key, which is an empty set */
	uint32_t n;
};

/* Looks up the keys from argument `first` on. False: one is of another type. */
static bool sources_init(struct sources *s, struct exec *x, uint32_t first, uint32_t n)
{
	*s = (struct sources){ .x = x, .n = n };
	s->sets = mem_calloc(n, sizeof(struct entry *));
	for (uint32_t i = 0; i < n; i++) {
		if (lookup_read(x, first + i, TYPE_SET, &s->sets[i]))
			continue;
		mem_free(s->sets);
		return false;
	}
	return true;
}

static void sources_fini(struct sources *s)
{
	mem_free(s->sets);
}

static uint64_t size_of(const struct entry *e)
{
	return e != NULL ? set_count(e) : 0;
}

static int by_size(const void *a, const void *b)
{
	uint64_t x = size_of(*(struct entry *const *)a), y = size_of(*(struct entry *const *)b);
	return x < y ? -1 : x > y;
}

static int by_size_descending(const void *a, const void *b)
{
	return by_size(b, a);
}

/* ---- where results go ---- */

struct output {
	struct exec *x;
	struct set_reply reply;
	struct set_edit *edit; /* NULL: to the reply */
	uint64_t count, limit; /* limit 0: none */
	bool only_counts;
};

static bool store_member(struct set_member *m, void *arg)
{
	struct output *out = arg;
	if (out->only_counts) {
		out->count++;
		return out->count != out->limit;
	}
	if (out->edit == NULL) {
		out->count++;
		return set_reply_member(m, &out->reply);
	}
	(void)mut_set_add(out->edit, m);
	return true;
}

/* Is there memory for all members of the set? Asked of one set after the other: those that came
 * before have taken what they need by then, and members that they share take nothing again. */
static bool may_store(struct exec *x, const struct entry *set)
{
	return set == NULL ||
	       exec_may_store(x, exec_value_bytes(x, set, SIZE_SAMPLES), set_count(set));
}

/* ---- intersection ---- */

struct intersection {
	const struct sources *s;
	struct output *out;
};

static bool keep_if_in_all(struct set_member *m, void *arg)
{
	struct intersection *in = arg;
	for (uint32_t i = 1; i < in->s->n; i++)
		if (!set_holds(in->s->sets[i], m))
			return true;
	return store_member(m, in->out);
}

static void intersect(struct sources *s, struct output *out)
{
	struct intersection in = { s, out };
	qsort(s->sets, s->n, sizeof(struct entry *), by_size);
	if (s->sets[0] != NULL)
		(void)set_each(s->sets[0], keep_if_in_all, &in);
}

/* ---- difference ---- */

static bool keep_if_in_none(struct set_member *m, void *arg)
{
	struct intersection *in = arg;
	for (uint32_t i = 1; i < in->s->n; i++)
		if (in->s->sets[i] != NULL && set_holds(in->s->sets[i], m))
			return true;
	return store_member(m, in->out);
}

static void subtract_by_bag(struct sources *s, struct output *out)
{
	struct bag bag;
	bag_init(&bag, s->x);
	bool is_good = set_each(s->sets[0], bag_add, &bag);
	for (uint32_t i = 1; is_good && i < s->n && bag.count > 0; i++)
		if (s->sets[i] != NULL)
			(void)set_each(s->sets[i], bag_remove, &bag);
	if (is_good)
		(void)bag_each(&bag, store_member, out);
	bag_fini(&bag);
}

static void subtract(struct sources *s, struct output *out)
{
	/* A look-up for each member and set, against a walk through all of them. */
	uint64_t all = 0, look_ups = size_of(s->sets[0]) * s->n / 2;
	struct intersection in = { s, out };
	if (s->sets[0] == NULL)
		return;
	for (uint32_t i = 0; i < s->n; i++) {
		if (i > 0 && s->sets[i] == s->sets[0])
			return; /* nothing is left */
		all += size_of(s->sets[i]);
	}
	if (look_ups > all) {
		subtract_by_bag(s, out);
		return;
	}
	/* The largest is the likeliest to hold a member. */
	qsort(s->sets + 1, s->n - 1, sizeof(struct entry *), by_size_descending);
	(void)set_each(s->sets[0], keep_if_in_none, &in);
}

/* ---- union ---- */

static void unite(struct sources *s, struct output *out)
{
	struct bag bag;
	bool is_good = true;
	bag_init(&bag, s->x);
	for (uint32_t i = 0; is_good && i < s->n; i++) {
		if (s->sets[i] == NULL)
			continue;
		if (out->edit != NULL)
			is_good = may_store(s->x, s->sets[i]) &&
				  set_each(s->sets[i], store_member, out);
		else
			is_good = set_each(s->sets[i], bag_add, &bag);
	}
	if (is_good && out->edit == NULL)
		(void)bag_each(&bag, store_member, out);
	bag_fini(&bag);
}

/* ---- commands ---- */

typedef void (*combine_fn)(struct sources *s, struct output *out);

/* The head of the reply is written when all members are there. */
static void reply_result(struct exec *x, combine_fn combine)
{
	struct sources s;
	struct output out = { .x = x, .reply = { .x = x } };
	size_t at = x->reply->len;
	if (!sources_init(&s, x, 1, x->argc - 1))
		return;
	combine(&s, &out);
	sources_fini(&s);
	if (!x->is_error)
		resp_insert_head(x->reply, at, x->resp, '~', out.count);
}

static void store_result(struct exec *x, combine_fn combine)
{
	struct key target;
	struct sources s;
	struct set_edit ed;
	struct output out = { .x = x, .reply = { .x = x }, .edit = &ed };
	exec_key(x, 1, &target);
	if (!sources_init(&s, x, 2, x->argc - 2))
		return;
	if (combine == intersect)
		qsort(s.sets, s.n, sizeof(struct entry *), by_size);
	if (combine == unite || may_store(x, s.sets[0])) {
		struct entry *old = exec_lookup_write(x, &target);
		mut_set_open_new(&ed, x->sh, x->db, &target);
		combine(&s, &out);
		if (!x->is_aborted) {
			int old_type = notify_type_of(old);
			struct entry *e = mut_set_replace(&ed, old);
			if (e != NULL) {
				notify_overwritten(x->sh, x->db, &target, old_type, TYPE_SET);
				exec_notify(x, &target, NOTIFY_SET, x->cmd->name);
			}
			resp_write_int(x->reply, (int64_t)size_of(e));
		}
	}
	sources_fini(&s);
}

void run_sinter(struct exec *x)
{
	reply_result(x, intersect);
}

void run_sunion(struct exec *x)
{
	reply_result(x, unite);
}

void run_sdiff(struct exec *x)
{
	reply_result(x, subtract);
}

void run_sinterstore(struct exec *x)
{
	store_result(x, intersect);
}

void run_sunionstore(struct exec *x)
{
	store_result(x, unite);
}

void run_sdiffstore(struct exec *x)
{
	store_result(x, subtract);
}

static bool read_limit(struct exec *x, uint32_t i, uint64_t *ret)
{
	int64_t limit = 0;
	for (; i < x->argc; i += 2) {
		if (!exec_arg_is(&x->argv[i], "limit") || i + 1 == x->argc)
			return refuse(x, ERR_SYNTAX);
		if (!exec_i64_within(x, i + 1, 0, INT64_MAX, "ERR LIMIT can't be negative", &limit))
			return false;
	}
	*ret = (uint64_t)limit;
	return true;
}

void run_sintercard(struct exec *x)
{
	int64_t n;
	struct sources s;
	struct output out = { .x = x, .reply = { .x = x }, .only_counts = true };
	if (!exec_i64_within(x, 1, 1, INT64_MAX, "ERR numkeys should be greater than 0", &n))
		return;
	if (n > x->argc - 2) {
		exec_error(x, "ERR Number of keys can't be greater than number of args");
		return;
	}
	if (!read_limit(x, (uint32_t)n + 2, &out.limit) || !sources_init(&s, x, 2, (uint32_t)n))
		return;
	intersect(&s, &out);
	sources_fini(&s);
	resp_write_int(x->reply, (int64_t)out.count);
}
