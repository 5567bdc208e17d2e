/* A scalable Bloom filter (Almeida et al., 2007), with the sizes and hash functions of Redis. Items
 * go to the last layer. When that is full, a larger one with half its error rate follows.
 *
 *   FILTER_HEADER      struct bloom_header, then a struct bloom_layer for each layer
 *   BLOOM_COUNTS       the number of items in each layer, a u64
 *   BLOOM_BITMAPS + i  the bits of layer i
 */
#ifndef BULKHEAD_TYPES_BLOOM_STORE_BLOOM_H
#define BULKHEAD_TYPES_BLOOM_STORE_BLOOM_H

#include "types/filter/store/mutate_filter.h"

enum { BLOOM_COUNTS = 1, BLOOM_BITMAPS };
/* Neither can be reached with an error rate that a double holds. */
enum { BLOOM_LAYERS_MAX = 1100, BLOOM_HASHES_MAX = 1100 };

/* Redis' bits. Only filters from its early versions lack the first two. */
enum bloom_option {
	BLOOM_EXACT_SIZE = 1, /* else each layer has a power of two of bits */
	BLOOM_HASH_64 = 4,
	BLOOM_NONSCALING = 8,
};

struct bloom_header {
	uint64_t options, expansion;
};

struct bloom_layer {
	uint64_t capacity, bits;
	double error, bits_per_item;
	uint32_t hashes;
	uint32_t log_bits; /* if not 0, only that power of two of the bits is used */
};
_Static_assert(sizeof(struct bloom_header) + sizeof(struct bloom_layer) == FILTER_SHAPE_BYTES,
	       "the first layer decides all others");

struct bloom_header bloom_header(const struct filter *f);
uint64_t bloom_layers(const struct filter *f);
struct bloom_layer bloom_layer(const struct filter *f, uint64_t index);
uint64_t bloom_layer_items(const struct filter *f, uint64_t index);
uint64_t bloom_items(const struct filter *f);
bool bloom_has(const struct filter *f, const uint8_t *item, size_t len);
/* Returns the bit of the last layer that an item sets with one of its hashes. */
uint64_t bloom_bit(const struct filter *f, const uint8_t *item, size_t len, uint32_t hash);

/* For parameters from outside. */
bool bloom_header_is_valid(const struct bloom_header *h, uint64_t layers);
bool bloom_layer_is_valid(const struct bloom_layer *l);
/* Computes a layer's size. Returns false if there can be no such layer. */
bool bloom_plan_layer(uint64_t options, uint64_t capacity, double error, struct bloom_layer *ret);

/* Starts a filter, to which the caller appends at least one layer. */
void bloom_create(struct filter_editor *ed, const struct bloom_header *h);
void bloom_append_layer(struct filter_editor *ed, const struct bloom_layer *l, uint64_t items);

enum bloom_result { BLOOM_PRESENT, BLOOM_ADDED, BLOOM_FULL, BLOOM_CANNOT_GROW };
enum bloom_result bloom_add(struct filter_editor *ed, const uint8_t *item, size_t len);

#endif
