/* Compares the search engine with a model that tests every document, under random writes, expiry,
 * rescans and images. Vectors are two UINT8 letters, so their distances are exact and often
 * equal. */
#include <math.h>

#include "../unit/search_host.h"
#include "bulkhead/resp/writer.h"

enum { KEYS = 700, VALUES_MAX = 3, DISTINCT = 30, UNFIT = -1 };
enum { TEXT, TAG, NUMBER, PLACE, VECTOR, FIELDS };

static const char *const names[FIELDS] = { "text", "label", "n", "place", "v" };

struct document {
	bool exists;
	uint64_t deadline_ms;
	struct field {
		int count, values[VALUES_MAX];
		uint64_t deadline_ms;
	} fields[FIELDS];
};

static struct document documents[KEYS];
static struct rng rng;
static bool is_json;
static uint64_t now_ms = 1;

static int below(int n)
{
	return (int)rng_below(&rng, n);
}

/* The places lie on both sides of the 180th meridian, up to 84 degrees north. */
static int longitude_of(int value)
{
	return (170 + value % 5 * 5 + 179) % 360 - 179;
}

static int latitude_of(int value)
{
	return 84 - value / 5 * 17;
}

static double kilometres(int a, int b)
{
	double p = latitude_of(a) * M_PI / 180, q = latitude_of(b) * M_PI / 180;
	double across = cos((longitude_of(a) - longitude_of(b)) * M_PI / 180);
	return 6372.797560856 * acos(fmin(1, sin(p) * sin(q) + cos(p) * cos(q) * across));
}

static void print_value(struct buf *out, int field, int value)
{
	const char *quote = is_json ? "\"" : "";
	if (value == UNFIT)
		buf_append_str(out, "true");
	else if (field == TEXT || field == TAG)
		buf_printf(out, "%sLongword%02d%s", quote, value, quote);
	else if (field == NUMBER)
		buf_printf(out, "%g", (value - 10) / 2.0);
	else if (field == PLACE)
		buf_printf(out, "%s%d,%d%s", quote, longitude_of(value), latitude_of(value), quote);
	else
		buf_printf(out, is_json ? "[%d,%d]" : "%c%c", 'a' + value % 5, 'a' + value / 5);
}

static struct arg key_of(int k)
{
	static char name[32];
	snprintf(name, sizeof(name), "k:similar:%d", k);
	return word_of(name);
}

static void send(struct search_index *index, int k)
{
	const struct document *d = &documents[k];
	struct buf bytes = { 0 }, value = { 0 };
	for (int f = 0; f < FIELDS; f++) {
		const struct field *field = &d->fields[f];
		for (int i = 0; i < field->count; i++) {
			buf_append_str(&value, value.len > 0 ? ", " : "");
			print_value(&value, f, field->values[i]);
			if (!is_json && i + 1 < field->count)
				continue;
			document_append(&bytes, &(struct document_item){ word_of(names[f]),
									 word_of_buf(&value),
									 field->deadline_ms });
			buf_clear(&value);
		}
	}
	if (d->exists)
		search_index_put(index, &(struct search_key){ key_of(k), d->deadline_ms },
				 word_of_buf(&bytes));
	else
		search_index_remove(index, key_of(k));
	buf_free(&bytes);
	buf_free(&value);
}

static uint64_t random_deadline_ms(void)
{
	return below(6) ? 0 : now_ms + below(40);
}

static void change(struct document *d, bool is_shrinking)
{
	for (int f = 0; f < FIELDS; f++) {
		struct field *field = &d->fields[f];
		if (d->exists && below(3))
			continue;
		field->count = below(6) ? 1 + below(is_json || f <= TAG ? VALUES_MAX : 1) : 0;
		for (int i = 0; i < field->count; i++)
			field->values[i] = f > TAG && !below(50) ? UNFIT : below(DISTINCT);
		field->deadline_ms = is_json ? 0 : random_deadline_ms();
	}
	d->deadline_ms = random_deadline_ms();
	d->exists = below(50) < (is_shrinking ? 1 : 45);
}

static int count_of(int k, int f)
{
	const struct field *field = &documents[k].fields[f];
	return field->deadline_ms && field->deadline_ms <= now_ms ? 0 : field->count;
}

/* `values` has a bit for each value, and its highest for UNFIT. */
static bool has_any(int k, int f, uint32_t values)
{
	for (int i = 0; i < count_of(k, f); i++)
		if (values >> (documents[k].fields[f].values[i] & 31) & 1)
			return true;
	return false;
}

static bool is_indexed(int k)
{
	for (int f = 0; f < FIELDS; f++)
		if (has_any(k, f, 1u << 31))
			return false;
	return documents[k].exists &&
	       (!documents[k].deadline_ms || documents[k].deadline_ms > now_ms);
}

/* The query vector is "bc". */
static int distance_of(int value)
{
	return (value % 5 - 1) * (value % 5 - 1) + (value / 5 - 2) * (value / 5 - 2);
}

/* Appends a condition on a field, and returns the values that meet it. */
static uint32_t random_condition(struct buf *q, int f)
{
	int a = below(DISTINCT), b = below(DISTINCT), open_a = below(2), open_b = below(2);
	uint32_t values = 0;
	buf_printf(q, "@%s:", names[f]);
	if (f <= TAG && below(4) == 0) {
		buf_printf(q, f == TAG ? "{longword%.*d*}" : "longword%.*d*", 0, a / 10);
		return a < 10 ? UINT32_MAX : 0x3ffu << a / 10 * 10;
	}
	if (f <= TAG) {
		buf_printf(q,
			   f == TAG ? "{longword%02d|LONGWORD%02d}" : "(longword%02d|longword%02d)",
			   a, b);
		return 1u << a | 1u << b;
	}
	double radius_km = b * b * b + 0.5;
	if (f == NUMBER)
		buf_printf(q, "[%.*s%g %.*s%g]", open_a, "(", (a - 10) / 2.0, open_b, "(",
			   (b - 10) / 2.0);
	else if (f == PLACE)
		buf_printf(q, "[%d %d %g km]", longitude_of(a), latitude_of(a), radius_km);
	else
		buf_printf(q, "[VECTOR_RANGE %d $p]", a / 3);
	for (int v = 0; v < DISTINCT; v++)
		if (f == NUMBER  ? v >= a + open_a && v <= b - open_b
		    : f == PLACE ? kilometres(a, v) <= radius_km
				 : distance_of(v) <= a / 3)
			values |= 1u << v;
	return values;
}

static void random_query(struct buf *q, int depth, bool matches[KEYS])
{
	enum { CONDITION, NOT, OPTIONAL, OR, AND, KINDS };
	int kind = depth > 0 ? below(KINDS) : CONDITION, f = below(FIELDS);
	buf_append_str(q, kind == NOT ? "(-" : kind == OPTIONAL ? "(~" : "(");
	if (kind != CONDITION) {
		random_query(q, depth - 1, matches);
	} else if (below(10) == 0) {
		buf_printf(q, "ismissing(@%s)", names[f]);
		for (int k = 0; k < KEYS; k++)
			matches[k] = count_of(k, f) == 0;
	} else {
		uint32_t values = random_condition(q, f);
		for (int k = 0; k < KEYS; k++)
			matches[k] = has_any(k, f, values);
	}
	for (int k = 0; (kind == NOT || kind == OPTIONAL) && k < KEYS; k++)
		matches[k] = kind == OPTIONAL || !matches[k];
	for (int more = kind >= OR ? 1 + below(2) : 0; more > 0; more--) {
		bool other[KEYS];
		buf_append_str(q, kind == OR ? "|" : " ");
		random_query(q, depth - 1, other);
		for (int k = 0; k < KEYS; k++)
			matches[k] = kind == OR ? matches[k] || other[k] : matches[k] && other[k];
	}
	buf_append_str(q, ")");
}

/* Returns a number that orders the document by a field that it has. */
static int sort_value(int k, int f)
{
	const int *values = documents[k].fields[f].values;
	int nearest = INT16_MAX, digits = 0;
	for (int i = 0; i < VALUES_MAX; i++) {
		if (i < count_of(k, f) && distance_of(values[i]) < nearest)
			nearest = distance_of(values[i]);
		digits = digits * 32 + (i < (is_json ? 1 : count_of(k, f)) ? values[i] + 1 : 0);
	}
	return f == VECTOR ? nearest : digits;
}

struct page {
	int field, direction, k, offset, limit;
};

static int compare(const void *left, const void *right, void *context)
{
	const struct page *p = context;
	int a = *(const int *)left, b = *(const int *)right, f = p->field;
	if (!count_of(a, f) != !count_of(b, f))
		return count_of(a, f) ? -1 : 1;
	int order = count_of(a, f) ? sort_value(a, f) - sort_value(b, f) : 0;
	return p->direction * (order ? order : a - b);
}

static const char *expected_reply(const bool matches[KEYS], struct page *p, struct buf *out)
{
	int keys[KEYS], total = 0;
	for (int k = 0; k < KEYS; k++)
		if (matches[k] && is_indexed(k) && (!p->k || count_of(k, VECTOR)))
			keys[total++] = k;
	if (p->k && total > p->k) {
		qsort_r(keys, total, sizeof(*keys), compare,
			&(struct page){ .field = VECTOR, .direction = 1 });
		total = p->k;
	}
	qsort_r(keys, total, sizeof(*keys), compare, p);
	resp_write_int(out, total);
	size_t count = 1;
	for (int i = p->offset; i < total && i < p->offset + p->limit; i++, count++)
		resp_write_bulk_str(out, (const char *)key_of(keys[i]).ptr);
	resp_insert_head(out, 0, 2, '*', count);
	buf_append(out, "", 1);
	return out->data;
}

/* `fresh` is NULL, or an index of the same documents with other ids. */
static void check_query(const struct search_index *index, const struct search_index *fresh)
{
	struct buf q = { 0 }, expected = { 0 }, got = { 0 };
	bool matches[KEYS];
	random_query(&q, below(4), matches);
	struct page p = { .field = below(PLACE) };
	p.direction = below(2) * 2 - 1;
	p.offset = below(2) ? 0 : below(100);
	p.limit = 1 + below(60);
	if (below(3) == 0) {
		p.k = 1 + below(150);
		p.field = below(2) ? VECTOR : p.field;
		buf_printf(&q, "=>[KNN %d @v $p AS d]", p.k);
	}
	char options[100];
	snprintf(options, sizeof(options), "NOCONTENT PARAMS 2 p bc SORTBY %s %s LIMIT %d %d",
		 p.field == VECTOR ? "d" : names[p.field], p.direction > 0 ? "ASC" : "DESC",
		 p.offset, p.limit);
	host_finish(host_match(index, word_of_buf(&q), options), &got);
	ck_assert_msg(strcmp(got.data, expected_reply(matches, &p, &expected)) == 0,
		      "%.*s %s:\n%.300s\ninstead of\n%.300s", (int)q.len, q.data, options, got.data,
		      expected.data);
	if (fresh) {
		snprintf(options, sizeof(options), "RETURN 1 n WITHSCORES PARAMS 2 p bc SCORER %s",
			 below(2) ? "BM25STD" : "TFIDF");
		ck_assert_str_eq(host_finish(host_match(index, word_of_buf(&q), options), &got),
				 host_finish(host_match(fresh, word_of_buf(&q), options),
					     &expected));
	}
	buf_free(&q);
	buf_free(&expected);
	buf_free(&got);
}

static void rescan(struct search_index *index)
{
	struct search_sweep sweep = { .mark = search_index_mark(index) };
	for (int k = KEYS - 1; k >= 0; k--)
		if (documents[k].exists)
			send(index, k);
	while (!search_index_expire(index, now_ms, 3) || !search_index_sweep(index, &sweep, 50))
		continue;
}

static void run_round(struct search_index *index, bool is_shrinking)
{
	bool loses_writes = below(25) == 0;
	for (int i = 0; i < 40; i++) {
		int k = below(KEYS);
		change(&documents[k], is_shrinking);
		if (!loses_writes)
			send(index, k);
	}
	now_ms++;
	struct search_index *fresh = NULL;
	if (loses_writes) {
		struct search_sweep flush = { .mark = search_index_mark(index) };
		if (below(3) == 0)
			ck_assert(search_index_sweep(index, &flush, 1));
		rescan(index);
		fresh = search_index_create(search_index_schema(index));
		rescan(fresh);
	}
	while (search_index_deadline_ms(index) <= now_ms)
		search_index_expire(index, now_ms, 2);
	for (int i = 0; i < (fresh ? 30 : 4); i++)
		check_query(index, fresh);
	if (fresh)
		search_index_destroy(fresh);
}

/* Replaces the index by a copy from its image, after a load that has failed somewhere. */
static struct search_index *reload(struct search_index *index)
{
	struct search_index *copy = search_index_create(search_index_schema(index));
	struct buf image = host_save(index);
	ck_assert(!host_load(copy, &image, rng_below(&rng, image.len)));
	ck_assert(host_load(copy, &image, image.len));
	buf_free(&image);
	search_index_destroy(index);
	return copy;
}

static void run(const char *sortable)
{
	char line[400];
	snprintf(line, sizeof(line), "i ON %s PREFIX 1 k: SCHEMA n NUMERIC INDEXMISSING%s",
		 is_json ? "JSON" : "HASH", sortable);
	struct search_index *index = host_create(line);
	for (int k = 0; k < KEYS; k++)
		change(&documents[k], false);
	rescan(index);

	snprintf(line, sizeof(line),
		 "i SCHEMA ADD text TEXT INDEXMISSING%s label TAG INDEXMISSING%s place GEO "
		 "INDEXMISSING v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2 INDEXMISSING",
		 sortable, sortable);
	struct arg words[HOST_WORDS_MAX];
	struct search_error error;
	struct schema *s =
		schema_alter(search_index_schema(index), words, host_split(line, words), &error);
	ck_assert(s && schema_extends(s, search_index_schema(index)));
	search_index_alter(index, s);
	schema_release(s);
	rescan(index);

	for (uint64_t round = 0; round < test_rounds(480); round++) {
		run_round(index, round % 120 >= 70);
		if (below(20) == 0)
			index = reload(index);
	}
	search_index_destroy(index);
}

START_TEST(test_hashes_agree_with_the_model)
{
	host_seed(&rng);
	run("");
	run(" SORTABLE");
}
END_TEST

START_TEST(test_json_agrees_with_the_model)
{
	host_seed(&rng);
	is_json = true;
	run("");
	run(" SORTABLE");
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_hashes_agree_with_the_model),
		TEST_SLOW(test_json_agrees_with_the_model),
	};

	return RUN_TESTS("search/engine", tests);
}
