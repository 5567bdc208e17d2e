/* A top-k list by HeavyKeeper (Gong et al., 2018), with the hashes of Redis. A bucket counts
 * one fingerprint. Other items decrement it with a chance that falls as it grows, and take it over
 * at zero. A min-heap has the k items with the highest estimates.
 *
 *   FILTER_HEADER   struct topk_header
 *   TOPK_BUCKETS    `depth` rows of `width` struct topk_bucket
 *   TOPK_HEAP       k struct topk_node, then the number of item tables in use, a u32
 *   TOPK_ITEMS + i  the bytes of an item; they stay there when its node moves
 */
#ifndef BULKHEAD_TYPES_TOPK_STORE_TOPK_H
#define BULKHEAD_TYPES_TOPK_STORE_TOPK_H

#include "types/filter/store/mutate_filter.h"

enum { TOPK_BUCKETS = 1, TOPK_HEAP, TOPK_ITEMS };
enum { TOPK_K_MAX = 1000000, TOPK_DEPTH_MAX = 65536 };
_Static_assert(TOPK_ITEMS + TOPK_K_MAX <= FILTER_TABLES_MAX, "each item has a table");

struct topk_header {
	uint64_t k, width, depth;
	double decay;
};

struct topk_bucket {
	uint32_t fingerprint, count;
};

struct topk_node {
	uint32_t fingerprint, count;
	uint64_t table; /* of its item; 0: it has none yet */
};

struct topk_header topk_header(const struct filter *f);
struct topk_node topk_node(const struct filter *f, uint64_t index);
/* Returns the length of the node's item. */
uint64_t topk_item_bytes(const struct filter *f, struct topk_node node);
bool topk_has(const struct filter *f, const uint8_t *item, size_t len);
uint32_t topk_estimate(const struct filter *f, const uint8_t *item, size_t len);

/* Returns the bytes of buckets and heap, or 0 if there can be no such list. */
uint64_t topk_plan_bytes(const struct topk_header *h);
void topk_create(struct filter_editor *ed, const struct topk_header *h);
/* Overwrites a node and its item, without moving it. */
void topk_set_node(struct filter_editor *ed, uint64_t index, struct topk_bucket counted,
		   const uint8_t *item, size_t len);

/* Called with the node whose item is about to leave the list. */
typedef void (*topk_expel_fn)(const struct filter *f, struct topk_node node, void *arg);
/* Returns true if it has expelled an item. */
bool topk_add(struct filter_editor *ed, const uint8_t *item, size_t len, uint32_t amount,
	      topk_expel_fn expel, void *arg);

#endif
