/* Changes, searches, saving and linking at once. It also runs under ThreadSanitizer. */
#include "vector_model.h"

enum { LINKERS = 3, READERS = 2, PERMANENT = 50, DOCS = 1500 };

static atomic_bool is_done;

static void *link_for_ever(void *arg)
{
	(void)arg;
	vector_linker_run();
}

static void *search_and_save(void *ix)
{
	for (uint32_t i = 0; !is_done; i++) {
		float v[DIM];
		embedding(i % PERMANENT, v);
		struct vector_query q = { .vector = v, .policy = i % 3 };
		struct vector_result got = nearest(ix, q, K);
		EXPECT(got.count == K);
		if (q.policy == VECTOR_POLICY_EXACT)
			EXPECT(got.hits[0].doc == i % PERMANENT && got.hits[0].distance == 0);
		mem_free(got.hits);
		if (i % 64 == 0) {
			struct buf cache = { 0 };
			vector_index_save(ix, &cache);
			vector_index_load(ix, cache.data, cache.len);
			buf_free(&cache);
		}
		usleep(100);
	}
	return NULL;
}

/* Grows or shrinks the index, beside another one that is destroyed while it has work. */
static void change(struct vector_index *ix, bool should_shrink)
{
	struct vector_index *other = create_hnsw(VECTOR_COSINE);
	for (uint32_t doc = PERMANENT; doc < DOCS; doc++) {
		if (should_shrink && below(4))
			vector_index_remove(ix, doc);
		else
			set_embedding(ix, doc, below(4 * DOCS));
		if (doc > DOCS - 100)
			set_embedding(other, doc % 50, doc);
		while (stats_of(ix).unlinked > 100)
			usleep(1000);
	}
	vector_index_destroy(other);
}

START_TEST(test_all_at_once)
{
	struct vector_index *ix = create_hnsw(VECTOR_L2);
	for (uint32_t doc = 0; doc < PERMANENT; doc++)
		set_embedding(ix, doc, doc);
	pthread_t threads[READERS + LINKERS];
	for (unsigned i = 0; i < READERS + LINKERS; i++)
		EXPECT(!pthread_create(&threads[i], NULL,
				       i < READERS ? search_and_save : link_for_ever, ix));
	for (uint64_t round = 0; round < 3 * test_rounds(4) + 1; round++)
		change(ix, round % 3 == 2);
	is_done = true;
	for (unsigned i = 0; i < READERS; i++)
		pthread_join(threads[i], NULL);

	while (stats_of(ix).has_work)
		usleep(1000);
	check_structure(ix);
	struct vector_query q = { .policy = VECTOR_POLICY_GRAPH };
	ck_assert_double_ge(quality_of(ix, q, embedding).recall, 0.9);
	vector_index_destroy(ix);
}
END_TEST

int main(void)
{
	const struct test_entry tests[] = { TEST_SLOW(test_all_at_once) };

	seed_tests();
	return RUN_TESTS("vector/threads", tests);
}
