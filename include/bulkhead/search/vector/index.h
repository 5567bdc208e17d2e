/*
 * Exact (FLAT) and approximate (HNSW) nearest-neighbour indexes, for the search process.
 *
 * An index maps document numbers, which may be sparse, to one or more vectors each. A change is
 * visible to the next search: HNSW scans new vectors exactly until a thread of vector/linker.h has
 * linked them into the graph.
 *
 * All functions but vector_index_destroy() are thread-safe. Searches run in parallel with each
 * other and with linking; a change waits for the running searches. Nothing here does I/O.
 */
#ifndef BULKHEAD_SEARCH_VECTOR_INDEX_H
#define BULKHEAD_SEARCH_VECTOR_INDEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define VECTOR_DIM_MAX 32768
#define VECTOR_M_MAX 512
#define VECTOR_EF_CONSTRUCTION_MAX 4096

struct buf;
struct vector_index;

enum vector_type {
	VECTOR_FLOAT32,
	VECTOR_FLOAT64,
	VECTOR_FLOAT16,
	VECTOR_BFLOAT16,
	VECTOR_INT8,
	VECTOR_UINT8,
	VECTOR_TYPE__COUNT,
};

enum vector_metric {
	VECTOR_L2,     /* the squared Euclidean distance */
	VECTOR_IP,     /* 1 - the inner product */
	VECTOR_COSINE, /* 1 - the cosine; 1 if either vector is zero */
};

enum vector_algorithm { VECTOR_FLAT, VECTOR_HNSW };

struct vector_config {
	enum vector_algorithm algorithm;
	enum vector_type type;
	enum vector_metric metric;
	uint32_t dim; /* 1 to VECTOR_DIM_MAX */
	/* For HNSW. 0 selects the default; other values are clamped to the supported range. */
	uint32_t m;               /* 16 */
	uint32_t ef_construction; /* 200 */
	uint32_t ef_runtime;      /* 10 */
	double epsilon;           /* 0.01 */
};

/* Returns the bytes of one element. A vector is `dim` little-endian elements, at any alignment. */
size_t vector_type_size(enum vector_type type);

/* Writes the nearest element to `out`. Returns false if `value` is outside the type's range. */
bool vector_element_from_double(enum vector_type type, double value, void *out);

/* Returns false if one of the `count` elements is NaN or infinite. */
bool vector_is_finite(enum vector_type type, const void *elements, size_t count);

/* Returns an empty index, which takes less than 1 KiB. */
struct vector_index *vector_index_create(const struct vector_config *config);

/* Frees the index, after the linker's current step on it. NULL is allowed. */
void vector_index_destroy(struct vector_index *ix);

/*
 * Replaces the vectors of `doc` with a copy of `count` consecutive vectors. Returns false and
 * changes nothing if an element is not finite. Equal vectors are stored and linked once, so an
 * unchanged vector costs only a lookup. To renumber a document, set the new number first.
 */
bool vector_index_set(struct vector_index *ix, uint32_t doc, const void *vectors, size_t count);

/* Removes the vectors of `doc`, if it has any. */
void vector_index_remove(struct vector_index *ix, uint32_t doc);

/* Appends the vectors of `doc` as they were set, and returns their number. */
size_t vector_index_get(struct vector_index *ix, uint32_t doc, struct buf *out);

enum vector_policy {
	VECTOR_POLICY_AUTO,  /* the cheaper of the two */
	VECTOR_POLICY_EXACT, /* HYBRID_POLICY ADHOC_BF */
	VECTOR_POLICY_GRAPH, /* HYBRID_POLICY BATCHES; exact if the graph yields too few */
};

/* All but `vector` may be zero. The callbacks must not call the same index. */
struct vector_query {
	const void *vector;
	uint32_t ef;    /* overrides ef_runtime */
	double epsilon; /* overrides the index's */
	enum vector_policy policy;

	/* A document passes if it is in `docs` (with `has_docs`) and `accepts` returns true. Give a
	 * selective filter as `docs`: `accepts` may be asked about all documents, in any order. */
	bool has_docs;
	const uint32_t *docs; /* ascending; those without a vector are ignored */
	size_t doc_count;
	bool (*accepts)(void *arg, uint32_t doc);

	/* Orders documents at equal distances, like strcmp(). By default their numbers do. */
	int (*compare)(void *arg, uint32_t a, uint32_t b);
	/* Is polled during the search; true ends it. */
	bool (*should_stop)(void *arg);
	void *arg;
};

struct vector_hit {
	uint32_t doc;
	double distance; /* to its nearest vector; never NaN; a float unless the type is FLOAT64 */
};

struct vector_result {
	struct vector_hit
		*hits; /* nearest first, each document once; the caller calls mem_free() */
	size_t count;
	uint64_t comparisons; /* vectors that the query was compared with */
};

enum vector_status {
	VECTOR_OK,
	VECTOR_STOPPED,    /* by should_stop() */
	VECTOR_NOT_FINITE, /* the query has a NaN or an infinite element, or the radius is NaN */
};

/* Finds the `k` nearest documents that pass: always k, unless fewer pass. Any k is allowed. */
enum vector_status vector_index_nearest(struct vector_index *ix, const struct vector_query *query,
					size_t k, struct vector_result *out);

/* Finds the documents that pass and whose distance is at most `radius`. */
enum vector_status vector_index_within(struct vector_index *ix, const struct vector_query *query,
				       double radius, struct vector_result *out);

struct vector_stats {
	uint64_t documents;
	uint64_t vectors;  /* distinct ones */
	uint64_t unlinked; /* waiting for the linker */
	uint64_t deleted;  /* still in the graph, until it is repaired */
	uint64_t bytes;
	uint64_t graph_changes; /* vectors linked or dropped so far, not counting loaded ones */
	bool has_work;          /* for the linker */
};

/* Reads the counters, in constant time. */
void vector_index_stats(struct vector_index *ix, struct vector_stats *out);

/* Returns the bytes of all indexes that are mapped directly, and so missing from mem_used(). */
size_t vector_mapped_bytes(void);

/*
 * The graph cache. It names vectors by a hash of their elements, so it may be of any age and does
 * not depend on keys or document numbers. To rebuild an index: hold it, set all documents, load the
 * cache, and release it. Vectors that the cache lacks are then linked as usual.
 */

/* Suspends or resumes the linking of new vectors. */
void vector_index_hold(struct vector_index *ix, bool is_held);

/* Appends the graph, about 100 bytes a vector; nothing for FLAT. Searches and changes go on. */
void vector_index_save(struct vector_index *ix, struct buf *out);

/* Replaces the graph, and returns the number of vectors in the new one. Returns 0 and changes
 * nothing if the bytes are corrupt, have another configuration, or would not enlarge the graph. */
size_t vector_index_load(struct vector_index *ix, const void *bytes, size_t len);

#endif
