/* What the tests of src/search/vector share: random data, recall, and the invariants. */
#ifndef BULKHEAD_TESTS_UNIT_VECTOR_MODEL_H
#define BULKHEAD_TESTS_UNIT_VECTOR_MODEL_H

#include <math.h>
#include <stdio.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/rand.h"
#include "bulkhead/search/vector/linker.h"
#include "test_base.h"
#include "search/vector/index-local.h"

/* Unlike ck_assert(), it makes no system call when it holds. */
#define EXPECT(condition) \
	do { \
		if (!(condition)) \
			ck_abort_msg("%s", #condition); \
	} while (0)

enum { DIM = 40, LATENT_DIM = 8, K = 10 };

static _Thread_local struct rng rng;

static inline void seed_tests(void)
{
	const char *given = getenv("SEED");
	unsigned long long seed = given ? strtoull(given, NULL, 10) : 1;
	printf("SEED=%llu\n", seed);
	fflush(stdout);
	rng_seed(&rng, seed);
}

static inline uint32_t below(uint32_t n)
{
	return (uint32_t)rng_below(&rng, n);
}

/* Returns a number between -1 and 1. */
static inline double uniform(struct rng *r)
{
	return (double)(int64_t)rng_u64(r) * 0x1p-63;
}

/* Writes the vector named `name`. Like embeddings, these have a low intrinsic dimension. */
static inline void embedding(uint32_t name, float out[DIM])
{
	struct rng r;
	rng_seed(&r, name);
	for (unsigned i = 0; i < DIM; i++)
		out[i] = i < LATENT_DIM ? (float)uniform(&r) : out[i % LATENT_DIM] - out[i % 7] / 2;
}

static inline struct vector_index *create_hnsw(enum vector_metric metric)
{
	return vector_index_create(&(struct vector_config){ VECTOR_HNSW, VECTOR_FLOAT32, metric,
							    DIM, .m = 8, .ef_construction = 40,
							    .ef_runtime = 30 });
}

static inline void set_embedding(struct vector_index *ix, uint32_t doc, uint32_t name)
{
	float v[DIM];
	embedding(name, v);
	EXPECT(vector_index_set(ix, doc, v, 1));
}

static inline struct vector_stats stats_of(struct vector_index *ix)
{
	struct vector_stats stats;
	vector_index_stats(ix, &stats);
	return stats;
}

static inline void check_edges(const struct vector_index *ix, uint32_t id, uint32_t *in_degrees)
{
	EXPECT(vnode_at(ix, id)->level <= vnode_at(ix, ix->entry)->level);
	for (unsigned layer = 0; layer <= vnode_at(ix, id)->level; layer++) {
		uint32_t to[EDGES_MAX], count = edges_read(edges_of(ix, id, layer), to);
		EXPECT(count <= edges_max(ix, layer));
		for (uint32_t i = 0; i < count; i++) {
			EXPECT(to[i] < ix->nodes.end && to[i] != id);
			EXPECT(vnode_is(ix, to[i], NODE_IN_GRAPH));
			EXPECT(vnode_at(ix, to[i])->level >= layer);
			for (uint32_t j = 0; j < i; j++)
				EXPECT(to[i] != to[j]);
			in_degrees[to[i]] += layer == 0;
		}
	}
}

/* Checks the structure of an index that has no work left. */
static inline void check_structure(struct vector_index *ix)
{
	EXPECT(!stats_of(ix).has_work);
	vindex_lock(ix);
	uint32_t *in_degrees = mem_calloc(ix->nodes.end, sizeof(*in_degrees)), used = 0, unused = 0;
	for (uint32_t id = 0; id < ix->nodes.end; id++) {
		EXPECT(!vnode_is(ix, id, NODE_CLAIMED | NODE_DOOMED) && !vnode_is_unlinked(ix, id));
		EXPECT(vnode_is(ix, id, NODE_USED) == (vnode_at(ix, id)->uses != NULL));
		used += vnode_is(ix, id, NODE_USED);
		unused += !*vnode_flags(ix, id);
		if (vnode_is(ix, id, NODE_IN_GRAPH))
			check_edges(ix, id, in_degrees);
		else
			EXPECT(ix->config.algorithm == VECTOR_FLAT || !*vnode_flags(ix, id));
	}
	EXPECT(used == ix->nodes.used && unused == ix->nodes.free);
	for (uint32_t id = 0; id < ix->nodes.end; id++)
		EXPECT(!*vnode_flags(ix, id) || vnode_at(ix, id)->in_degree == in_degrees[id]);
	mem_free(in_degrees);
	vindex_unlock(ix);
}

static inline void finish_work(struct vector_index *ix)
{
	while (vector_linker_step())
		continue;
	check_structure(ix);
}

static inline struct vector_result nearest(struct vector_index *ix, struct vector_query q, size_t k)
{
	struct vector_result result;
	EXPECT(vector_index_nearest(ix, &q, k, &result) == VECTOR_OK);
	return result;
}

struct quality {
	double recall, comparisons;
};

/* Compares the answers to queries like `q` with the exact ones. */
static inline struct quality quality_of(struct vector_index *ix, struct vector_query q,
					void (*generate)(uint32_t name, float *out))
{
	enum { QUERIES = 100 };
	uint64_t found = 0, comparisons = 0;
	for (uint32_t i = 0; i < QUERIES; i++) {
		float v[DIM];
		generate(1000000 + i, v);
		q.vector = v;
		struct vector_query scan = q;
		scan.policy = VECTOR_POLICY_EXACT;
		struct vector_result got = nearest(ix, q, K), exact = nearest(ix, scan, K);
		EXPECT(got.count == K && exact.count == K);
		for (size_t j = 0; j < K; j++)
			found += got.hits[j].distance <= exact.hits[K - 1].distance;
		comparisons += got.comparisons;
		mem_free(got.hits);
		mem_free(exact.hits);
	}
	return (struct quality){ (double)found / K / QUERIES, (double)comparisons / QUERIES };
}

#endif
