/* SORT and SORT_RO.
 *
 * Keys that patterns name may lie on any shard, so the proxy has those take part that come into
 * question, and this one reads their arenas. The elements are collected in private memory, each
 * with its weight, put in order, and answered or stored: nothing is changed before the last of the
 * values that patterns name has been found. So the key that is sorted, or one that a pattern names,
 * may be the one that is stored.
 */
#include "generic/sort.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/resp/writer.h"
#include "exec/exec.h"
#include "types/list/store/mutate_list.h"
#include "types/set/store/set.h"
#include "types/zset/store/zset.h"
#include "util/util.h"

/* Longest text that is looked at as a number. */
enum { NUMBER_TEXT_MAX = 4096, REPLY_ELEMENT_MAX = 32 };

struct text {
	const uint8_t *bytes; /* NULL: there is none */
	uint64_t len;
};

struct item {
	struct text element, weight; /* weight: with ALPHA */
	double score;                /* without */
	uint64_t place;              /* as it came */
};

struct sort {
	/* as asked */
	bool is_alpha, is_descending;
	bool is_unordered; /* BY a constant */
	bool has_by;
	struct sort_pattern by;
	struct sort_pattern *gets;
	uint32_t gets_len;
	int64_t offset, count;
	uint32_t target; /* argument; 0: answer */
	/* as found */
	const struct entry *e; /* NULL: an absent key, which has no elements */
	uint64_t elements;     /* of it */
	uint64_t first, n;     /* of `items`: what LIMIT leaves */
	struct item *items;
	uint64_t items_len;
	struct kept_texts texts;
	struct buf name;
};

/* ---- arguments ---- */

static bool read_limit(struct exec *x, struct sort *s, uint32_t i)
{
	return exec_i64(x, i, NULL, &s->offset) && exec_i64(x, i + 1, NULL, &s->count);
}

static void read_by(struct sort *s, const struct arg *a)
{
	s->by = sort_pattern_of(a);
	s->has_by = true;
	if (!s->by.has_place)
		s->is_unordered = true;
}

static bool read_options(struct exec *x, struct sort *s, bool may_store)
{
	for (uint32_t i = 2; i < x->argc; i++) {
		const struct arg *a = &x->argv[i];
		uint32_t rest = x->argc - i - 1;
		if (exec_arg_is(a, "asc") || exec_arg_is(a, "desc")) {
			s->is_descending = exec_arg_is(a, "desc");
		} else if (exec_arg_is(a, "alpha")) {
			s->is_alpha = true;
		} else if (rest >= 2 && exec_arg_is(a, "limit")) {
			if (!read_limit(x, s, i + 1))
				return false;
			i += 2;
		} else if (rest >= 1 && may_store && exec_arg_is(a, "store")) {
			s->target = ++i;
		} else if (rest >= 1 && exec_arg_is(a, "by")) {
			read_by(s, &x->argv[++i]);
		} else if (rest >= 1 && exec_arg_is(a, "get")) {
			s->gets[s->gets_len++] = sort_pattern_of(&x->argv[++i]);
		} else {
			exec_error(x, ERR_SYNTAX);
			return false;
		}
	}
	return true;
}

static bool open_source(struct exec *x, struct sort *s)
{
	struct key k;
	exec_key(x, 1, &k);
	const struct entry *e = exec_lookup(x, &k);
	s->e = e;
	if (e == NULL)
		return true;
	switch (entry_type(e)) {
	case TYPE_LIST:
		s->elements = list_count(e);
		return true;
	case TYPE_SET:
		s->elements = set_count(e);
		return true;
	case TYPE_ZSET:
		s->elements = zset_count(e);
		return true;
	default:
		exec_error(x, ERR_WRONGTYPE);
		return false;
	}
}

/* A set has no order of its own, so what is stored of it gets one, and what a script sees. */
static void order_set(const struct exec *x, struct sort *s)
{
	if (s->is_unordered && (s->target != 0 || x->in_script) && s->e != NULL &&
	    entry_type(s->e) == TYPE_SET) {
		s->is_unordered = false;
		s->is_alpha = true;
		s->has_by = false;
	}
}

static void clip(struct sort *s)
{
	uint64_t all = s->elements;
	s->first = s->offset < 0 ? 0 : (uint64_t)s->offset;
	if (s->first > all)
		s->first = all;
	s->n = s->count < 0 ? all : (uint64_t)s->count;
	if (s->n > all - s->first)
		s->n = all - s->first;
}

/* ---- weights ---- */

/* What strtod() takes to its end, the empty text included: so in Redis. */
static bool read_number(const struct text *t, double *ret)
{
	char text[NUMBER_TEXT_MAX], *end;
	if (num_parse_decimal((const char *)t->bytes, t->len, ret))
		return true;
	if (t->len >= sizeof(text))
		return false;
	memcpy(text, t->bytes, t->len);
	text[t->len] = '\0';
	errno = 0;
	*ret = strtod(text, &end);
	return *end == '\0' && errno != ERANGE && !isnan(*ret);
}

static bool keep_expansion(struct exec *x, struct sort *s, struct sort_value *v)
{
	return !v->is_expanded || kept_copy(x, &s->texts, &v->bytes, v->len);
}

/* False: the command has been answered. */
static bool weigh(struct exec *x, struct sort *s, struct item *item)
{
	struct sort_value v;
	struct text weight = item->element;
	if (s->is_unordered)
		return true;
	if (s->has_by) {
		bool is_found = sort_find(x, &s->by, weight.bytes, weight.len, &s->name, &v);
		if (x->is_error || (is_found && s->is_alpha && !keep_expansion(x, s, &v)))
			return false;
		weight = is_found ? (struct text){ v.bytes, v.len } : (struct text){ NULL, 0 };
	}
	if (weight.bytes == NULL)
		return true;
	if (s->is_alpha) {
		item->weight = weight;
		item->weight.bytes = kept_text(&s->texts, weight.bytes, weight.len);
		return true;
	}
	if (read_number(&weight, &item->score))
		return true;
	exec_error(x, "ERR One or more scores can't be converted into double");
	return false;
}

static bool weigh_all(struct exec *x, struct sort *s)
{
	for (uint64_t i = 0; i < s->items_len; i++)
		if (!weigh(x, s, &s->items[i]))
			return false;
	return true;
}

static int compare_text(const struct text *a, const struct text *b)
{
	if (a->bytes == NULL || b->bytes == NULL)
		return (a->bytes != NULL) - (b->bytes != NULL);
	return zset_compare_bytes(a->bytes, a->len, b->bytes, b->len);
}

static int compare_weight(const struct item *a, const struct item *b, bool is_alpha)
{
	if (is_alpha)
		return compare_text(&a->weight, &b->weight);
	if (a->score != b->score)
		return a->score < b->score ? -1 : 1;
	return compare_text(&a->element, &b->element);
}

/* What weighs the same stays in the order in which it came. */
static int compare_items(const void *p, const void *q, void *arg)
{
	const struct item *a = p, *b = q;
	const struct sort *s = arg;
	int c = compare_weight(a, b, s->is_alpha);
	if (c == 0)
		return a->place < b->place ? -1 : 1;
	return s->is_descending ? -c : c;
}

/* ---- elements ---- */

static void collect(struct sort *s, const void *bytes, uint64_t len)
{
	s->items[s->items_len] = (struct item){
		.element = { kept_text(&s->texts, bytes, len), len },
		.place = s->items_len,
	};
	s->items_len++;
}

static bool collect_member(struct set_member *m, void *arg)
{
	collect(arg, m->bytes, m->len);
	return true;
}

/* Lists and sorted sets: n elements from `first` on, counted from the tail if it goes to the
 * head. */
static void collect_list(struct sort *s, uint64_t first, uint64_t n, bool to_head)
{
	struct list_place place;
	int64_t index = to_head ? -1 - (int64_t)first : (int64_t)first;
	bool goes_on = n > 0 && list_seek(s->e, index, &place);
	for (; goes_on && n > 0; n--) {
		char digits[PACK_DIGITS_MAX];
		uint64_t len;
		const uint8_t *bytes = pack_text(place.at, digits, &len);
		collect(s, bytes, len);
		goes_on = to_head ? list_prev(&place) : list_next(&place);
	}
}

static void collect_zset(struct sort *s, uint64_t first, uint64_t n, bool to_head)
{
	struct zset_iter it;
	struct zset_element element;
	if (n == 0)
		return;
	zset_iter_init(&it, s->e, to_head ? s->elements - 1 - first : first, to_head);
	for (; n > 0 && zset_iter_next(&it, &element); n--)
		collect(s, element.bytes, element.len);
}

/* What has an order and keeps it is not walked beyond LIMIT. */
static void collect_all(struct sort *s)
{
	bool is_set = entry_type(s->e) == TYPE_SET;
	bool keeps_order = s->is_unordered && !is_set;
	uint64_t first = keeps_order ? s->first : 0, n = keeps_order ? s->n : s->elements;
	if (is_set)
		(void)set_each(s->e, collect_member, s);
	else if (entry_type(s->e) == TYPE_LIST)
		collect_list(s, first, n, keeps_order && s->is_descending);
	else
		collect_zset(s, first, n, keeps_order && s->is_descending);
	if (keeps_order)
		s->first = 0;
}

static bool put_in_order(struct exec *x, struct sort *s)
{
	clip(s);
	if (s->elements == 0)
		return true;
	if (!exec_may_reply(x, s->elements * sizeof(*s->items)))
		return false;
	s->items = mem_alloc(s->elements * sizeof(*s->items));
	collect_all(s);
	if (!weigh_all(x, s))
		return false;
	if (!s->is_unordered)
		qsort_r(s->items, s->items_len, sizeof(*s->items), compare_items, s);
	return true;
}

/* ---- results ---- */

/* Result `i` of the n * max(gets, 1). False: its value is absent, or the command is aborted. */
static bool result(struct exec *x, struct sort *s, uint64_t i, struct sort_value *ret)
{
	static const struct sort_pattern element = { .is_element = true };
	uint32_t gets = s->gets_len > 0 ? s->gets_len : 1;
	const struct item *item = &s->items[s->first + i / gets];
	const struct sort_pattern *p = s->gets_len > 0 ? &s->gets[i % gets] : &element;
	return sort_find(x, p, item->element.bytes, item->element.len, &s->name, ret);
}

static void reply(struct exec *x, struct sort *s, uint64_t results)
{
	struct sort_value v;
	resp_write_array_head(x->reply, results);
	for (uint64_t i = 0; i < results; i++) {
		bool is_found = result(x, s, i, &v);
		if (x->is_error || !exec_may_reply(x, (is_found ? v.len : 0) + REPLY_ELEMENT_MAX))
			return;
		if (is_found)
			resp_write_bulk(x->reply, v.bytes, v.len);
		else
			resp_write_nil(x->reply, x->resp);
	}
}

static void replace_target(struct exec *x, const struct sort *s, const struct text *values,
			   uint64_t n, uint64_t bytes)
{
	struct key k;
	struct list_edit ed;
	exec_key(x, s->target, &k);
	struct entry *old = exec_lookup_write(x, &k);
	if (n > 0)
		notify_overwritten(x->sh, x->db, &k, notify_type_of(old), TYPE_LIST);
	if (old != NULL)
		mut_key_remove(x->sh, x->db, &k, old, n > 0 ? REMOVE_OVERWRITTEN : REMOVE_DELETED);
	resp_write_int(x->reply, (int64_t)n);
	if (n == 0)
		return;
	mut_list_open(&ed, x->sh, x->db, &k, NULL);
	mut_list_expect(&ed, bytes, n);
	for (uint64_t i = 0; i < n; i++)
		mut_list_push(&ed, false, values[i].bytes, values[i].len);
	(void)mut_list_close(&ed, LIST_FIT_NOT);
	exec_notify(x, &k, NOTIFY_LIST, "sortstore");
}

/* An absent value is stored as an empty one. */
static bool collect_results(struct exec *x, struct sort *s, struct text *values, uint64_t n,
			    uint64_t *ret_bytes)
{
	struct sort_value v;
	uint64_t bytes = 0;
	for (uint64_t i = 0; i < n; i++) {
		bool is_found = result(x, s, i, &v);
		if (x->is_error || (is_found && !keep_expansion(x, s, &v)))
			return false;
		values[i] = (struct text){ (const uint8_t *)"", 0 };
		if (is_found)
			values[i] = (struct text){ kept_text(&s->texts, v.bytes, v.len), v.len };
		bytes += values[i].len;
	}
	*ret_bytes = bytes;
	return true;
}

static void store(struct exec *x, struct sort *s, uint64_t results)
{
	uint64_t bytes;
	if (!exec_may_store(x, 0, results))
		return;
	struct text *values = mem_calloc(results, sizeof(*values));
	if (collect_results(x, s, values, results, &bytes) && exec_may_store(x, bytes, results))
		replace_target(x, s, values, results, bytes);
	mem_free(values);
}

static void sort(struct exec *x, bool may_store)
{
	struct sort s = { .count = -1 };
	uint64_t results;
	/* At most every other argument is a GET. */
	s.gets = mem_calloc(x->argc / 2, sizeof(*s.gets));
	if (read_options(x, &s, may_store) && open_source(x, &s)) {
		order_set(x, &s);
		if (put_in_order(x, &s)) {
			results = s.n * (s.gets_len > 0 ? s.gets_len : 1);
			if (s.target != 0)
				store(x, &s, results);
			else
				reply(x, &s, results);
		}
	}
	kept_text_fini(&s.texts);
	buf_free(&s.name);
	mem_free(s.items);
	mem_free(s.gets);
}

void run_sort(struct exec *x)
{
	sort(x, true);
}

void run_sort_ro(struct exec *x)
{
	sort(x, false);
}
