/* Recall, deletion and the cache of HNSW indexes. The test does the linker's steps itself. */
#include "bulkhead/base/hash.h"
#include "vector_model.h"

enum { COUNT = 3000 };

static const struct vector_query by_graph = { .policy = VECTOR_POLICY_GRAPH };

/* The bound on comparisons shows that the graph gave the answers, and not a scan. */
#define EXPECT_QUALITY(ix, query, generate, comparisons_max) \
	do { \
		struct quality got_ = quality_of(ix, query, generate); \
		ck_assert_double_ge(got_.recall, 0.95); \
		ck_assert_double_le(got_.comparisons, comparisons_max); \
	} while (0)

static struct vector_index *filled(enum vector_metric metric, void (*generate)(uint32_t, float *),
				   uint32_t first, uint32_t count)
{
	struct vector_index *ix = create_hnsw(metric);
	for (uint32_t doc = 0; doc < count; doc++) {
		float v[DIM];
		generate(first + doc, v);
		EXPECT(vector_index_set(ix, doc, v, 1));
	}
	return ix;
}

static bool is_multiple(void *divisor, uint32_t doc)
{
	return doc % *(uint32_t *)divisor == 0;
}

static void check_filter(struct vector_index *ix, uint32_t divisor, double comparisons_max)
{
	uint32_t docs[COUNT];
	struct vector_query q = { .has_docs = true, .docs = docs };
	for (uint32_t doc = 0; doc < COUNT; doc += divisor)
		docs[q.doc_count++] = doc;
	EXPECT_QUALITY(ix, q, embedding, comparisons_max);
	q = (struct vector_query){ .accepts = is_multiple, .arg = &divisor };
	EXPECT_QUALITY(ix, q, embedding, 0.6 * COUNT);
}

static bool always(void *arg)
{
	(void)arg;
	return true;
}

static void check_range_and_stop(struct vector_index *ix)
{
	float v[DIM];
	embedding(COUNT, v);
	struct vector_query q = { .vector = v, .policy = VECTOR_POLICY_EXACT };
	struct vector_result exact = nearest(ix, q, 100), got;
	q.policy = VECTOR_POLICY_AUTO;
	ck_assert_int_eq(vector_index_within(ix, &q, exact.hits[99].distance, &got), VECTOR_OK);
	ck_assert(got.count >= 95 && got.count <= 100 && got.comparisons < COUNT / 3);
	mem_free(exact.hits);
	mem_free(got.hits);
	q.should_stop = always;
	for (q.policy = VECTOR_POLICY_AUTO; q.policy <= VECTOR_POLICY_GRAPH; q.policy++)
		ck_assert_int_eq(vector_index_nearest(ix, &q, 500, &got), VECTOR_STOPPED);
}

START_TEST(test_recall_with_filters_and_ranges)
{
	for (unsigned metric = VECTOR_L2; metric <= VECTOR_COSINE; metric++) {
		struct vector_index *ix = filled(metric, embedding, 0, COUNT);
		while (stats_of(ix).unlinked > COUNT / 2)
			vector_linker_step();
		EXPECT_QUALITY(ix, by_graph, embedding, 0.7 * COUNT);
		finish_work(ix);
		check_filter(ix, 1, 400);
		check_filter(ix, 2, 700);
		check_filter(ix, 100, 30);
		check_range_and_stop(ix);
		vector_index_destroy(ix);
	}
}
END_TEST

/* Ten clusters, each smaller than one step of the codes. */
static void clustered(uint32_t name, float *out)
{
	float centre[DIM];
	embedding(name % 10, centre);
	embedding(name, out);
	for (unsigned i = 0; i < DIM; i++)
		out[i] += 1000 * centre[i];
}

static void cluster_by_cluster(uint32_t name, float *out)
{
	clustered(name < COUNT ? name * 10 + name * 10 / COUNT : name, out);
}

static void queried_from_afar(uint32_t name, float *out)
{
	clustered(name < COUNT ? name * 10 : name, out);
}

static void one_huge_element(uint32_t name, float *out)
{
	embedding(name, out);
	out[DIM - 1] = 10000;
}

static void mostly_equal_or_zero(uint32_t name, float *out)
{
	embedding(name % 3 ? name : 0, out);
	if (name % 3 == 1 && name < COUNT)
		memset(out, 0, DIM * sizeof(*out));
}

static void often_parallel(uint32_t name, float *out)
{
	embedding(name < COUNT && name % 3 == 0 ? 0 : name, out);
	for (unsigned i = 0; i < DIM; i++)
		out[i] *= (float)name;
}

START_TEST(test_awkward_data)
{
	const struct {
		void (*generate)(uint32_t, float *);
		enum vector_metric metric;
	} cases[] = {
		{ clustered, VECTOR_L2 },
		{ cluster_by_cluster, VECTOR_L2 },
		{ queried_from_afar, VECTOR_L2 },
		{ one_huge_element, VECTOR_L2 },
		{ mostly_equal_or_zero, VECTOR_L2 },
		{ mostly_equal_or_zero, VECTOR_COSINE },
		{ often_parallel, VECTOR_COSINE },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
		struct vector_index *ix = filled(cases[i].metric, cases[i].generate, 0, COUNT);
		finish_work(ix);
		EXPECT_QUALITY(ix, by_graph, cases[i].generate, 800);
		vector_index_destroy(ix);
	}
}
END_TEST

START_TEST(test_replacement_and_deletion)
{
	struct vector_index *ix = filled(VECTOR_L2, embedding, 0, COUNT);
	finish_work(ix);
	uint64_t bytes = stats_of(ix).bytes;
	set_embedding(ix, 1, 1);
	vector_index_remove(ix, 2);
	set_embedding(ix, 2, 2);
	ck_assert(!stats_of(ix).has_work && !stats_of(ix).deleted);

	for (uint32_t i = COUNT; i < 3 * COUNT; i++) {
		set_embedding(ix, i % COUNT, i);
		while (vector_linker_step())
			continue;
		EXPECT(stats_of(ix).bytes < bytes + bytes / 3);
	}
	EXPECT_QUALITY(ix, by_graph, embedding, 400);

	for (uint32_t doc = COUNT / 10; doc < COUNT; doc++)
		vector_index_remove(ix, doc);
	for (unsigned i = 0; vector_linker_step(); i++)
		if (i % 50 == 0)
			EXPECT_QUALITY(ix, by_graph, embedding, COUNT);
	check_structure(ix);
	EXPECT_QUALITY(ix, by_graph, embedding, 250);
	ck_assert_uint_lt(stats_of(ix).bytes, bytes / 8);

	for (uint32_t doc = 0; doc < COUNT; doc++)
		vector_index_remove(ix, doc);
	finish_work(ix);
	ck_assert_uint_lt(stats_of(ix).bytes, 1024);
	vector_index_destroy(ix);
}
END_TEST

static struct buf cache_of(uint32_t count)
{
	struct vector_index *ix = filled(VECTOR_L2, embedding, 0, count);
	finish_work(ix);
	struct buf cache = { 0 };
	vector_index_save(ix, &cache);
	ck_assert_uint_eq(vector_index_load(ix, cache.data, cache.len), 0);
	vector_index_destroy(ix);
	return cache;
}

START_TEST(test_cache_of_any_age)
{
	struct buf cache = cache_of(COUNT);
	const uint32_t replaced[] = { 0, 30, COUNT / 2, COUNT - 200 };
	for (size_t i = 0; i < sizeof(replaced) / sizeof(*replaced); i++) {
		struct vector_index *ix = filled(VECTOR_L2, embedding, replaced[i], COUNT);
		for (unsigned step = 0; step < 100; step++)
			vector_linker_step();
		vector_index_hold(ix, true);
		while (vector_linker_step())
			continue;
		ck_assert_uint_eq(vector_index_load(ix, cache.data, cache.len),
				  COUNT - replaced[i]);
		ck_assert_uint_le(stats_of(ix).unlinked, 3 * replaced[i]);
		EXPECT_QUALITY(ix, by_graph, embedding, 400 + 3 * replaced[i]);
		vector_index_hold(ix, false);
		finish_work(ix);
		EXPECT_QUALITY(ix, by_graph, embedding, 400);
		vector_index_destroy(ix);
	}
	struct vector_index *other = filled(VECTOR_COSINE, embedding, 0, COUNT);
	ck_assert_uint_eq(vector_index_load(other, cache.data, cache.len), 0);
	vector_index_destroy(other);
	buf_free(&cache);
}
END_TEST

START_TEST(test_corrupt_cache_with_a_right_checksum)
{
	enum { FEW = 40 };
	struct buf cache = cache_of(FEW);
	uint64_t loaded = 0, rounds = test_rounds(8000);
	for (uint64_t round = 0; round < rounds; round++) {
		struct vector_index *ix = filled(VECTOR_L2, embedding, 0, FEW);
		uint32_t len = below(8) ? (uint32_t)cache.len : 9 + below((uint32_t)cache.len - 9);
		uint8_t *bytes = mem_memdup(cache.data, len);
		uint32_t at = below(len - 8), how = below(3);
		if (how == 0 && at >= 10)
			memcpy(bytes + at, bytes + at - 10, 8); /* from the previous node */
		else
			bytes[at] = (uint8_t)below(how == 1 ? FEW : 256);
		if (len < cache.len || memcmp(bytes, cache.data, len))
			EXPECT(vector_index_load(ix, bytes, len) == 0);
		uint64_t checksum = hash_xxh3(bytes, len - 8);
		memcpy(bytes + len - 8, &checksum, 8);
		if (vector_index_load(ix, bytes, len)) {
			loaded++;
			finish_work(ix);
			set_embedding(ix, below(FEW), FEW);
			finish_work(ix);
		}
		mem_free(bytes);
		vector_index_destroy(ix);
	}
	ck_assert(loaded > 0 && loaded < rounds);
	buf_free(&cache);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST_SLOW(test_corrupt_cache_with_a_right_checksum),
		TEST_SLOW(test_recall_with_filters_and_ranges),
		TEST_SLOW(test_awkward_data),
		TEST_SLOW(test_replacement_and_deletion),
		TEST_SLOW(test_cache_of_any_age),
	};

	seed_tests();
#ifdef __SANITIZE_ADDRESS__
	/* The others measure recall, on code that test_vector_exact.c also runs. */
	if (!test_is_long())
		return run_tests("vector/graph", tests, 1);
#endif
	return RUN_TESTS("vector/graph", tests);
}
