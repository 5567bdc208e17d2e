/* Kernels, elements and exact answers of vector indexes, against plain arithmetic. */
#include "search/vector/vector.h"
#include "vector_model.h"

static void fill(enum vector_type type, void *out, size_t count, double offset, double scale)
{
	for (size_t i = 0; i < count; i++) {
		uint8_t *element = (uint8_t *)out + i * vector_type_size(type);
		if (vector_type_size(type) == 1)
			*element = (uint8_t)below(256);
		else if (!vector_element_from_double(type, offset + scale * uniform(&rng), element))
			EXPECT(vector_element_from_double(type, 60000, element));
	}
}

static void compare_kernels(enum vector_type type, const void *a, const void *b, size_t n)
{
	struct kernel scalar = kernels_scalar.of[type];
	double precision = vector_type_size(type) == 1 ? 0 : type == VECTOR_FLOAT64 ? 1e-13 : 1e-5;
	double tolerance = precision * (scalar.dot(a, a, n) + scalar.dot(b, b, n));
	const struct kernel_set *set;
	for (unsigned rank = 0; (set = kernels_supported(rank)); rank++)
		ck_assert_msg(fabs(set->of[type].dot(a, b, n) - scalar.dot(a, b, n)) <= tolerance &&
				      fabs(set->of[type].l2(a, b, n) - scalar.l2(a, b, n)) <=
					      tolerance,
			      "%s, type %d, %zu elements", set->name, type, n);
}

START_TEST(test_kernels_agree_with_scalar)
{
	for (unsigned type = 0; type < VECTOR_TYPE__COUNT; type++) {
		for (size_t n = KERNEL_BLOCK; n <= VECTOR_DIM_MAX;
		     n += n < 512 ? KERNEL_BLOCK : n) {
			void *a = mem_calloc(n, vector_type_size(type)),
			     *b = mem_calloc(n, vector_type_size(type));
			fill(type, a, n, 0.2, 1);
			fill(type, b, n, 0, 1);
			compare_kernels(type, a, b, n);
			mem_free(a);
			mem_free(b);
		}
	}
	static uint8_t extremes[4][VECTOR_DIM_MAX];
	for (unsigned i = 0; i < 4; i++)
		memset(extremes[i], "\x00\x7f\x80\xff"[i], VECTOR_DIM_MAX);
	for (unsigned i = 0; i < 32; i++)
		compare_kernels(i < 16 ? VECTOR_INT8 : VECTOR_UINT8, extremes[i % 4],
				extremes[i / 4 % 4], VECTOR_DIM_MAX);
}
END_TEST

/* Returns the bits of an element of at most four bytes, or -1 if it is refused. */
static int64_t encoded(enum vector_type type, double value)
{
	uint32_t bits = 0;
	return vector_element_from_double(type, value, &bits) ? (int64_t)bits : -1;
}

START_TEST(test_elements_round_to_nearest_even)
{
	for (unsigned type = VECTOR_FLOAT16; type <= VECTOR_BFLOAT16; type++) {
		for (uint32_t bits = 0; bits < UINT16_MAX; bits++) {
			uint16_t pair[2] = { (uint16_t)bits, (uint16_t)(bits + 1) };
			if (!vector_is_finite(type, pair, 2))
				continue;
			double x = vector_element(type, pair, 0), y = vector_element(type, pair, 1);
			EXPECT(encoded(type, x) == bits);
			EXPECT(encoded(type, (x + y) / 2) == bits + bits % 2);
		}
	}
	ck_assert_int_eq(encoded(VECTOR_FLOAT16, -1.5), 0xbe00);
	ck_assert_int_eq(encoded(VECTOR_FLOAT16, 0x1p-24), 1);
	ck_assert_int_eq(encoded(VECTOR_FLOAT16, 65519), 0x7bff);
	ck_assert_int_eq(encoded(VECTOR_FLOAT16, 65520), -1);
	ck_assert_int_eq(encoded(VECTOR_BFLOAT16, -1.5), 0xbfc0);
	ck_assert_int_eq(encoded(VECTOR_FLOAT32, 1e39), -1);
	ck_assert_int_eq(encoded(VECTOR_INT8, -128), 0x80);
	ck_assert_int_eq(encoded(VECTOR_INT8, 128), -1);
	ck_assert_int_eq(encoded(VECTOR_UINT8, -1), -1);
	ck_assert_int_eq(encoded(VECTOR_UINT8, NAN), -1);
}
END_TEST

START_TEST(test_nan_and_infinity_are_refused)
{
	const uint64_t infinities[] = { 0x7f800000, 0xfff0000000000000, 0x7c00, 0xff80 };
	for (unsigned i = 0; i < 8; i++) {
		struct vector_config config = { VECTOR_HNSW, i / 2, VECTOR_L2, .dim = 3 };
		struct vector_index *ix = vector_index_create(&config);
		char unaligned[25] = { 0 }, *v = unaligned + 1;
		struct vector_query q = { .vector = v };
		struct vector_result result;
		ck_assert(vector_index_set(ix, 1, v, 1));
		ck_assert_int_eq(vector_index_within(ix, &q, NAN, &result), VECTOR_NOT_FINITE);
		uint64_t bits = infinities[config.type] + i % 2;
		memcpy(v + 2 * vector_type_size(config.type), &bits, vector_type_size(config.type));
		ck_assert(!vector_index_set(ix, 1, v, 1));
		ck_assert_int_eq(vector_index_nearest(ix, &q, 1, &result), VECTOR_NOT_FINITE);
		ck_assert_uint_eq(stats_of(ix).documents, 1);
		vector_index_destroy(ix);
	}
}
END_TEST

enum { POOL = 300, DOCS = 200, VALUES_MAX = 3, MODEL_DIM_MAX = 100, DOC_STRIDE = 20000003 };

/* Documents take their vectors from a pool, so that many are equal. */
static struct {
	struct vector_index *ix;
	struct point pool[POOL];
	struct {
		uint32_t count, values[VALUES_MAX];
	} docs[DOCS];
} model;

static void create_pool(const struct space *s)
{
	static const double shapes[][2] = { { 0, 1 },    { 0, 1 },     { 1000, 0.01 }, { 0, 0 },
					    { 3, 0 },    { -1, 1e-6 }, { 0, 1e-11 },   { 0, 1e-25 },
					    { 0, 1e17 }, { 0, 3e38 },  { 0, 1e300 } };
	for (unsigned i = 0; i < POOL; i++) {
		double v[MODEL_DIM_MAX];
		const double *shape = shapes[below(sizeof(shapes) / sizeof(*shapes))];
		fill(s->type, v, s->dim, shape[0], shape[1]);
		if (i && below(3) == 0)
			memcpy(v, model.pool[i - 1].row,
			       s->vector_bytes - vector_type_size(s->type));
		model.pool[i] = (struct point){ mem_alloc(s->row_bytes), mem_alloc(s->code_bytes) };
		space_encode(s, v, model.pool[i]);
	}
}

static void check_distance(const struct space *s, struct point a, struct point b)
{
	double got = space_distance(s, a, b), dot = 0, l2 = 0, aa = 0, bb = 0;
	EXPECT(space_lower_bound(s, a, b) <= got && !isnan(space_estimate(s, a, b)));
	for (size_t i = 0; i < s->dim; i++) {
		double x = vector_element(s->type, a.row, i), y = vector_element(s->type, b.row, i);
		dot += x * y;
		l2 += (x - y) * (x - y);
		aa += x * x;
		bb += y * y;
	}
	if (isinf(aa + bb))
		return;
	if (s->metric == VECTOR_L2)
		EXPECT(fabs(got - l2) <= 1e-5 * l2);
	else if (s->metric == VECTOR_IP)
		EXPECT(fabs(got - (1 - dot)) <= 1e-5 * sqrt(aa * bb) + 1e-15);
	else
		EXPECT(fabs(got - (aa * bb > 0 ? 1 - dot / sqrt(aa * bb) : 1)) <= 1e-5);
}

static void change_document(bool should_remove)
{
	uint32_t doc = below(DOCS), count = should_remove ? 0 : 1 + below(VALUES_MAX);
	size_t bytes = model.ix->space.vector_bytes;
	char vectors[sizeof(double[VALUES_MAX][MODEL_DIM_MAX])];
	model.docs[doc].count = count;
	for (uint32_t i = 0; i < count; i++) {
		model.docs[doc].values[i] = below(POOL);
		memcpy(vectors + i * bytes, model.pool[model.docs[doc].values[i]].row, bytes);
	}
	EXPECT(vector_index_set(model.ix, doc * DOC_STRIDE, vectors, count));
}

static bool is_odd(void *arg, uint32_t doc)
{
	(void)arg;
	return doc % 2;
}

static int descending(void *arg, uint32_t a, uint32_t b)
{
	(void)arg;
	return (a < b) - (a > b);
}

static int by_rank(const void *a, const void *b)
{
	const struct vector_hit *x = a, *y = b;
	if (x->distance == y->distance)
		return descending(NULL, x->doc, y->doc);
	return x->distance < y->distance ? -1 : 1;
}

static struct vector_hit model_hit(uint32_t doc, struct point target)
{
	const struct space *s = &model.ix->space;
	double best = INFINITY;
	for (uint32_t i = 0; i < model.docs[doc].count; i++)
		best = fmin(best, space_distance(s, target, model.pool[model.docs[doc].values[i]]));
	return (struct vector_hit){ doc * DOC_STRIDE,
				    s->type == VECTOR_FLOAT64 ? best : (float)best };
}

static void expect_hits(struct vector_result got, const struct vector_hit *hits, size_t count)
{
	EXPECT(got.count == count);
	for (size_t i = 0; hits && i < count; i++)
		EXPECT(by_rank(&got.hits[i], &hits[i]) == 0);
	mem_free(got.hits);
}

static void check_query(void)
{
	struct point target = model.pool[below(POOL)];
	uint32_t listed[DOCS], share = below(5);
	struct vector_query q = { .vector = target.row, .docs = listed, .compare = descending };
	q.has_docs = below(2);
	q.accepts = below(2) ? is_odd : NULL;
	struct vector_hit hits[DOCS];
	size_t count = 0, k = below(8) ? below(20) : SIZE_MAX;
	for (uint32_t doc = 0; doc < DOCS; doc++) {
		if (q.has_docs && below(4) >= share)
			continue;
		listed[q.doc_count++] = doc * DOC_STRIDE;
		if (model.docs[doc].count && (!q.accepts || doc % 2))
			hits[count++] = model_hit(doc, target);
	}
	qsort(hits, count, sizeof(*hits), by_rank);
	expect_hits(nearest(model.ix, q, k), hits, k < count ? k : count);

	double radius = k < count ? hits[k].distance : INFINITY;
	size_t within = 0;
	while (within < count && hits[within].distance <= radius)
		within++;
	struct vector_result got;
	EXPECT(vector_index_within(model.ix, &q, radius, &got) == VECTOR_OK);
	expect_hits(got, hits, within);

	q.policy = VECTOR_POLICY_GRAPH; /* approximate, but never short */
	expect_hits(nearest(model.ix, q, k), NULL, k < count ? k : count);
}

static void run_model(const struct vector_config *config)
{
	memset(&model, 0, sizeof(model));
	model.ix = vector_index_create(config);
	create_pool(&model.ix->space);
	for (unsigned i = 0; i < 1000; i++) {
		uint32_t other = i % 2 ? below(POOL) : (i + below(2)) % POOL;
		check_distance(&model.ix->space, model.pool[i % POOL], model.pool[other]);
		change_document(below(10) < (i / 300 % 2 ? 9u : 2u));
		for (uint32_t steps = below(5); steps; steps--)
			vector_linker_step();
		if (i % 25 == 0)
			check_query();
	}
	finish_work(model.ix);
	vector_index_destroy(model.ix);
	for (unsigned i = 0; i < POOL; i++) {
		mem_free(model.pool[i].row);
		mem_free(model.pool[i].code);
	}
}

START_TEST(test_answers_agree_with_brute_force)
{
	for (unsigned i = 0; i < 36 * test_rounds(8); i++) {
		struct vector_config config = { i % 2, i / 6 % 6, i / 2 % 3,
						.ef_construction = 10 };
		config.dim = i / 36 % 2 ? 1 + below(DIM) : DIM + below(MODEL_DIM_MAX - DIM);
		config.m = 1 + below(5);
		run_model(&config);
	}
}
END_TEST

START_TEST(test_memory_follows_the_vectors)
{
	enum { WIDE = 1024, COUNT = 2500 };
	static float v[WIDE];
	struct vector_index *ix = vector_index_create(&(struct vector_config){ .dim = WIDE });
	for (uint32_t doc = 0; doc < COUNT; doc++) {
		EXPECT(stats_of(ix).bytes < 1024 + 2.2 * doc * sizeof(v));
		v[7] = (float)doc;
		vector_index_set(ix, doc, v, 1);
	}
	ck_assert_uint_ge(vector_mapped_bytes(), COUNT * sizeof(v));
	for (uint32_t doc = 0; doc < COUNT; doc++) {
		v[7] = (float)doc;
		struct vector_query q = { v, .has_docs = true, .docs = &doc, .doc_count = 1 };
		expect_hits(nearest(ix, q, 1), &(struct vector_hit){ doc, 0 }, 1);
		vector_index_remove(ix, doc);
		EXPECT(stats_of(ix).bytes < 2.2 * (COUNT - doc) * sizeof(v));
	}
	ck_assert_uint_lt(stats_of(ix).bytes, 1024);
	ck_assert_uint_eq(vector_mapped_bytes(), 0);
	vector_index_destroy(ix);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = {
		TEST(test_kernels_agree_with_scalar),
		TEST(test_elements_round_to_nearest_even),
		TEST(test_nan_and_infinity_are_refused),
		TEST_SLOW(test_answers_agree_with_brute_force),
		TEST_SLOW(test_memory_follows_the_vectors),
	};

	seed_tests();
	printf("kernels: %s\n", kernels_supported(0)->name);
	fflush(stdout);
	return RUN_TESTS("vector/exact", tests);
}
