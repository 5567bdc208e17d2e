/* The tree, the stored form of schemas, and what an index costs in steps and bytes. */
#include <sys/param.h>

#include "bulkhead/base/hash.h"
#include "command/command.h"
#include "index/index.h"
#include "search_host.h"

#define DEFINITION \
	"i SCHEMA id TAG parity TAG n NUMERIC SORTABLE t TEXT " \
	"v VECTOR HNSW 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2"

enum { PAIRS = 20000 };

static struct buf reply;

static void check_tree(const struct tree *t, const bool *has, struct rng *rng)
{
	uint64_t min = rng_below(rng, PAIRS / 10), max = rng_below(rng, PAIRS / 10), count = 0;
	struct tree_cursor c = tree_seek(t, 0, 0), skipping = c;
	for (uint32_t i = 0; i < PAIRS; i++) {
		if (rng_below(rng, 200) == 0) {
			tree_advance(t, &skipping, i / 10, i % 10);
			ck_assert(skipping.leaf == c.leaf && skipping.slot == c.slot);
		}
		if (!has[i])
			continue;
		if (!c.leaf || tree_key(c) * 10 + tree_doc(c) != i)
			ck_abort_msg("pair %u is not next", i);
		count += i / 10 >= min && i / 10 <= max;
		tree_next(&c);
	}
	ck_assert_ptr_null(c.leaf);
	ck_assert_uint_eq(tree_count(t, min, max), count);
	ck_assert_uint_le(t->bytes, t->size * 37 + 2000);
}

START_TEST(test_tree_agrees_with_an_array)
{
	static bool has[PAIRS];
	struct tree t = { 0 };
	struct rng rng;
	host_seed(&rng);
	for (uint64_t round = 0; round < test_rounds(600); round++) {
		uint64_t start = rng_below(&rng, PAIRS),
			 stride = round % 3 ? 1 : rng_below(&rng, PAIRS);
		bool adds = rng_below(&rng, 10) < (round % 60 < 20 ? 9 : 1);
		for (uint64_t k = 0; k < PAIRS / 5; k++) {
			uint32_t i = (uint32_t)((start + k * stride) % PAIRS);
			if ((adds ? tree_insert : tree_remove)(&t, i / 10, i % 10) !=
			    (has[i] != adds))
				ck_abort_msg("wrong result for pair %u", i);
			has[i] = adds;
		}
		check_tree(&t, has, &rng);
	}
	for (uint32_t i = 0; i < PAIRS; i++)
		tree_remove(&t, i / 10, i % 10);
	ck_assert(!t.root && t.bytes == 0);
}
END_TEST

START_TEST(test_damaged_definitions_are_refused_or_stable)
{
	struct arg valid[HOST_WORDS_MAX], words[HOST_WORDS_MAX];
	uint32_t count = host_split(
		"i ON JSON PREFIX 2 a b FILTER @n>1 LANGUAGE German SCORE 0.5 NOOFFSETS "
		"STOPWORDS 1 x SCHEMA $.t AS t TEXT WEIGHT 2 NOSTEM weight NUMERIC SORTABLE "
		"tag TAG SEPARATOR ; INDEXEMPTY as GEO NOINDEX v VECTOR HNSW 8 TYPE INT8 "
		"DIM 2 DISTANCE_METRIC IP EF_RUNTIME 1000000 INDEXMISSING",
		valid);
	struct rng rng;
	struct search_error error;
	host_seed(&rng);
	for (uint64_t round = 0; round < test_rounds(40000); round++) {
		memcpy(words, valid, count * sizeof(*words));
		for (uint64_t i = 0; i < round % 4; i++)
			words[rng_below(&rng, count)] = valid[rng_below(&rng, count)];
		uint32_t given = round % 8 == 1 ? (uint32_t)rng_below(&rng, count) : count;
		struct schema *s = schema_create(words, given, &error);
		ck_assert_msg(s || round % 4, "%s", error.text);
		if (!s)
			continue;
		struct schema *again = schema_create(s->words, s->word_count, &error);
		ck_assert(again && word_equals(again->stored, s->stored) &&
			  schema_extends(again, s));
		uint8_t *bytes = mem_memdup(s->stored.ptr, s->stored.len);
		uint32_t at = (uint32_t)rng_below(&rng, s->stored.len);
		ck_assert_ptr_null(schema_load((struct arg){ bytes, at }, &error));
		bytes[at] = (uint8_t)('$' + rng_below(&rng, 22));
		schema_release(schema_load((struct arg){ bytes, s->stored.len }, &error));
		mem_free(bytes);
		schema_release(again);
		schema_release(s);
	}
}
END_TEST

static struct arg name_of(int n)
{
	static char name[16];
	snprintf(name, sizeof(name), "k%07d", n);
	return word_of(name);
}

static void put(struct search_index *index, int n)
{
	struct arg name = name_of(n);
	const uint8_t vector[] = { (uint8_t)('a' + n % 100), 'a' };
	const struct document_item items[] = {
		{ word_of("id"), name, 0 },
		{ word_of("parity"), word_of(n % 2 ? "odd" : "even"), 0 },
		{ word_of("n"), { name.ptr + 1, name.len - 1 }, 0 },
		{ word_of("t"), name, 0 },
		{ word_of("v"), { vector, sizeof(vector) }, 0 },
	};
	struct buf document = { 0 };
	for (size_t i = 0; i < sizeof(items) / sizeof(*items); i++)
		document_append(&document, &items[i]);
	search_index_put(index, &(struct search_key){ .name = name }, word_of_buf(&document));
	buf_free(&document);
}

static struct search_index *create_filled(int count)
{
	struct search_index *index = host_create(DEFINITION);
	for (int n = 0; n < count; n++)
		put(index, n);
	return index;
}

/* Returns the steps of a query with one hit. */
static int64_t steps_of(const struct search_index *index, const char *query)
{
	struct search_request *r = host_match(index, word_of(query), "NOCONTENT");
	hits_clear(&r->hits);
	r->budget.steps_left = INT64_MAX;
	match_run(index, &r->plan, &r->budget, &r->hits);
	int64_t steps = INT64_MAX - r->budget.steps_left;
	ck_assert_uint_eq(r->hits.total, 1);
	search_request_destroy(r);
	return steps;
}

START_TEST(test_broad_clauses_are_not_listed)
{
	struct search_index *small = create_filled(400), *large = create_filled(40000);
	const char *query = "@id:{k0000333} @parity:{odd} @n:[0 +inf] -@parity:{even}";
	ck_assert_int_eq(steps_of(large, query), steps_of(small, query));

	struct arg knn = word_of("(-@parity:{even} (@n:[200 +inf]|@id:{k0000001}))=>[KNN 2 @v $p]");
	ck_assert_str_eq(host_finish(host_match(large, knn, "NOCONTENT PARAMS 2 p aa"), &reply),
			 "*3\r\n:2\r\n$8\r\nk0000001\r\n$8\r\nk0000201\r\n");

	/* One word cannot precede itself, so the nearest document does not pass. */
	knn = word_of("(~k0000000 ~k0000000)=>[KNN 1 @v $p]");
	ck_assert_str_eq(host_finish(host_match(large, knn, "NOCONTENT INORDER PARAMS 2 p aa"),
				     &reply),
			 "*2\r\n:1\r\n$8\r\nk0000100\r\n");
	search_index_destroy(small);
	search_index_destroy(large);
}
END_TEST

/* Finds the first hits by key, as a cursor does for its first page. Returns the steps. */
static int64_t match_page(const struct search_index *index, struct search_request *r)
{
	hits_clear(&r->hits);
	r->plan.order = MATCH_BY_KEY;
	r->plan.finds_last_key = r->plan.key_bounds == NULL;
	r->budget.steps_left = INT64_MAX;
	match_run(index, &r->plan, &r->budget, &r->hits);
	return INT64_MAX - r->budget.steps_left;
}

START_TEST(test_a_first_page_takes_no_more_steps_with_more_matches)
{
	static const char *const queries[] = { "*", "@parity:{odd}", "@n:[10 +inf]" };
	struct search_index *indexes[] = { create_filled(4000), create_filled(16000) };
	for (size_t i = 0; i < sizeof(queries) / sizeof(*queries); i++) {
		int64_t steps[2];
		for (int k = 0; k < 2; k++) {
			struct search_request *r =
				host_match(indexes[k], word_of(queries[i]), "NOCONTENT");
			const uint64_t total = r->hits.total;
			steps[k] = match_page(indexes[k], r);
			ck_assert(r->hits.total == total && r->hits.count == 10);
			search_request_destroy(r);
		}
		ck_assert_int_le(steps[1], steps[0] + 10);
	}
	search_index_destroy(indexes[0]);
	search_index_destroy(indexes[1]);
}
END_TEST

/* The first eight bytes of these keys do not order them. Some documents are unfit, and most get a
 * tag that the keys at both ends lack. */
static void change_at_random(struct search_index *index, struct rng *rng)
{
	static const char *const words[] = { "fox", "dog", "fox dog", "foxes", "running" };
	char name[40], number[8];
	const int n = (int)rng_below(rng, 3000);
	snprintf(name, sizeof(name), "%c:long:prefix:%d", 'a' + n % 2, n);
	snprintf(number, sizeof(number), "%d%s", n, rng_below(rng, 10) ? "" : "x");
	const struct document_item items[] = {
		{ word_of("n"), word_of(number), 0 },
		{ word_of("g"), word_of(n > 100 && n < 2800 ? "x,x,y" : "y"), 0 },
		{ word_of(n % 7 ? "t" : "u"), word_of(words[rng_below(rng, 5)]), 0 },
	};
	struct buf document = { 0 };
	for (size_t i = 0; i < sizeof(items) / sizeof(*items); i++)
		document_append(&document, &items[i]);
	if (rng_below(rng, 4) == 0)
		search_index_remove(index, word_of(name));
	else
		search_index_put(index, &(struct search_key){ .name = word_of(name) },
				 word_of_buf(&document));
	buf_free(&document);
}

/* A result without a limit is too long for a walk over the keys. */
static void check_pages(const struct search_index *index, const char *query)
{
	struct search_request *all = host_match(index, word_of(query), "WITHSCORES LIMIT 0 9999");
	struct search_request *page = host_match(index, word_of(query), "WITHSCORES LIMIT 0 30");
	struct arg bounds[2];
	(void)match_page(index, all);
	(void)match_page(index, page);
	ck_assert(all->hits.total > 0 && page->hits.total == all->hits.total &&
		  page->hits.last == all->hits.last);
	for (size_t at = 0; at < all->hits.count;) {
		ck_assert_uint_eq(page->hits.count, MIN(30, all->hits.count - at));
		for (size_t i = 0; i < page->hits.count; i++, at++)
			ck_assert(page->hits.at[i].record == all->hits.at[at].record &&
				  page->hits.at[i].score == all->hits.at[at].score);
		ck_assert(at == all->hits.count || page->hits.total > page->hits.count);
		bounds[0] = all->hits.at[at - 1].record->key.name;
		bounds[1] = all->hits.last->key.name;
		page->plan.key_bounds = bounds;
		page->plan.expected = all->hits.total;
		(void)match_page(index, page);
	}
	ck_assert_uint_eq(page->hits.total, 0);
	search_request_destroy(all);
	search_request_destroy(page);
}

START_TEST(test_pages_by_key_equal_the_whole_result)
{
	static const char definition[] = "i SCHEMA n NUMERIC g TAG t TEXT u TEXT INDEXMISSING";
	static const char *const queries[] = { "*",          "@g:{x}",        "@g:{x|y}",
					       "dog",        "@t:dog",        "fox",
					       "running",    "do*",           "-dog",
					       "~dog",       "@n:[900 2000]", "ismissing(@u)",
					       "\"fox dog\"" };
	struct search_index *index = host_create(definition);
	struct rng rng;
	host_seed(&rng);
	for (uint64_t round = 0; round < test_rounds(3); round++) {
		for (int i = 0; i < 5000; i++)
			change_at_random(index, &rng);
		struct buf image = host_save(index);
		search_index_destroy(index);
		index = host_create(definition);
		ck_assert(host_load(index, &image, image.len));
		buf_free(&image);
		ck_assert_uint_eq(index->table.by_key.size, index->table.indexed_count);
		for (size_t i = 0; i < sizeof(queries) / sizeof(*queries); i++)
			check_pages(index, queries[i]);
	}
	search_index_destroy(index);
}
END_TEST

START_TEST(test_memory_and_ids_stay_level_under_replacement)
{
	enum { COUNT = 2000, END = COUNT * 20 };
	struct search_index *index = create_filled(COUNT);
	size_t level = mem_used();
	for (int n = COUNT; n < END; n++) {
		put(index, n);
		search_index_remove(index, name_of(n - COUNT));
	}
	ck_assert_uint_le(index->table.last_id, COUNT + 1);
	ck_assert_uint_le(mem_used(), level * 12 / 10);
	uint64_t reported = search_index_statistics(index).bytes;
	ck_assert(reported > mem_used() * 8 / 10 && reported < mem_used() * 12 / 10);
	for (int n = END - COUNT; n < END; n++)
		search_index_remove(index, name_of(n));
	ck_assert_uint_le(mem_used(), level / 8);
	search_index_destroy(index);
}
END_TEST

START_TEST(test_hits_outlive_their_index)
{
	struct search_index *index = create_filled(10);
	struct search_request *r = host_match(index, word_of("@n:[7 7]"), "RETURN 1 n");
	search_index_destroy(index);
	ck_assert_str_eq(host_finish(r, &reply),
			 "*3\r\n:1\r\n$8\r\nk0000007\r\n*2\r\n$1\r\nn\r\n$1\r\n7\r\n");
}
END_TEST

/* Ends the time, and then the memory, at ever later points of a match. */
START_TEST(test_an_exhausted_budget_gives_an_error_and_no_short_answer)
{
	static const char *const queries[] = { "(@id:{k00*} @n:[5 +inf] -k00001*) | @n:[0 2]",
					       "(k00* @n:[5 +inf])=>[KNN 150 @v $p]" };
	struct search_index *index = create_filled(300);
	for (int i = 0; i < 4; i++) {
		struct search_request *r =
			host_match(index, word_of(queries[i / 2]),
				   "NOCONTENT WITHSCORES SORTBY id LIMIT 0 99 PARAMS 2 p aa");
		struct hits whole = r->hits, hits = { 0 };
		int failures = 0;
		for (int64_t allowed = 0; allowed < 1000000; allowed += 1 + allowed / 8) {
			struct search_budget budget = { .deadline_ms = i % 2 ? UINT64_MAX : 0,
							.steps_left = allowed,
							.bytes_max = i % 2 ? allowed : INT64_MAX };
			match_run(index, &r->plan, &budget, &hits);
			if (search_budget_is_ok(&budget))
				ck_assert(hits.total == whole.total && hits.count == 99 &&
					  hits.at[98].record == whole.at[98].record);
			else
				ck_assert(hits.count == 0 && budget.has_timed_out == (i % 2 == 0));
			failures += hits.count == 0;
			hits_clear(&hits);
		}
		ck_assert_int_gt(failures, 10);
		search_request_destroy(r);
	}
	search_index_destroy(index);
}
END_TEST

/* If this fails, raise IMAGE_FORMAT in src/search/engine/image/version.c. Then enter the hash. */
START_TEST(test_the_image_of_known_documents_stays_the_same)
{
	static const char *const fields[][2] = {
		{ "t", "The foxes' well-known\\-name JUMPED_over 3.5 \xc3\x84pfel\n"
		       "and\tran, running!" },
		{ "g", " Red, \xc3\x84,,blue sky " },
		{ "n", "-1.5e3" },
		{ "p", "13.4,52.5" },
		{ "v", "ab" },
	};
	struct search_index *index = host_create(
		"i SCHEMA t TEXT WEIGHT 7 SORTABLE g TAG INDEXEMPTY n NUMERIC SORTABLE "
		"INDEXMISSING p GEO v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC L2");
	struct buf document = { 0 };
	for (size_t i = 0; i < sizeof(fields) / sizeof(*fields); i++) {
		document_append(&document,
				&(struct document_item){ .name = word_of(fields[i][0]),
							 .value = word_of(fields[i][1]) });
		search_index_put(index, &(struct search_key){ word_of(fields[i][0]), i },
				 word_of_buf(&document));
	}
	struct buf image = host_save(index);
	ck_assert_uint_eq(hash_xxh3(image.data, image.len), 2785707340053175203u);
	buf_free(&image);
	buf_free(&document);
	search_index_destroy(index);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_tree_agrees_with_an_array),
		TEST_SLOW(test_damaged_definitions_are_refused_or_stable),
		TEST_SLOW(test_broad_clauses_are_not_listed),
		TEST_SLOW(test_a_first_page_takes_no_more_steps_with_more_matches),
		TEST_SLOW(test_pages_by_key_equal_the_whole_result),
		TEST_SLOW(test_memory_and_ids_stay_level_under_replacement),
		TEST(test_hits_outlive_their_index),
		TEST(test_the_image_of_known_documents_stays_the_same),
		TEST_SLOW(test_an_exhausted_budget_gives_an_error_and_no_short_answer),
	};

	return RUN_TESTS("search/index", tests);
}
