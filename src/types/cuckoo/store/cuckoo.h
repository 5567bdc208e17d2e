/* A cuckoo filter (Fan et al., 2014) that grows by layers. An item is a fingerprint of one byte in
 * one of two buckets. Every command leaves it in the same slot as Redis would, so a filter that
 * follows a Redis, or feeds one, stays equal to it.
 *
 *   FILTER_HEADER      struct cuckoo_header
 *   CUCKOO_LAYERS + i  the buckets of layer i, a power of two of them; 0 is a free slot
 */
#ifndef BULKHEAD_TYPES_CUCKOO_STORE_CUCKOO_H
#define BULKHEAD_TYPES_CUCKOO_STORE_CUCKOO_H

#include "types/filter/store/mutate_filter.h"

enum { CUCKOO_LAYERS = 1 };
enum {
	CUCKOO_LAYERS_MAX = 1024,
	CUCKOO_LAYERS_REFUSING = 32, /* further items; Redis' default of cf-max-expansions */
	CUCKOO_BUCKET_SIZE_MAX = 255,
	CUCKOO_ITERATIONS_MAX = 65535,
	CUCKOO_EXPANSION_MAX = 32768,
};

struct cuckoo_header {
	uint64_t items;
	uint64_t deletes; /* since the last compaction */
	uint64_t buckets; /* of the first layer */
	uint64_t bucket_size, iterations, expansion;
};

struct cuckoo_header cuckoo_header(const struct filter *f);
uint64_t cuckoo_layers(const struct filter *f);
/* Returns how often the item's fingerprint is in its buckets. */
uint64_t cuckoo_count(const struct filter *f, const uint8_t *item, size_t len);
/* Returns the slot of the last layer that adding or deleting the item tries first. */
uint64_t cuckoo_first_slot(const struct filter *f, const uint8_t *item, size_t len,
			   uint8_t *ret_fingerprint);

/* Returns the bytes of so many layers, or 0 if the parameters are invalid. */
uint64_t cuckoo_plan_bytes(const struct cuckoo_header *h, uint64_t layers);
/* Returns the bytes of one layer, or 0 if there can be no such layer. */
uint64_t cuckoo_layer_bytes(const struct cuckoo_header *h, uint64_t index);
/* The parameters must be valid. */
void cuckoo_create(struct filter_editor *ed, const struct cuckoo_header *h, uint64_t layers);

enum cuckoo_result { CUCKOO_PRESENT, CUCKOO_ADDED, CUCKOO_FULL, CUCKOO_CANNOT_GROW };
enum cuckoo_result cuckoo_add(struct filter_editor *ed, const uint8_t *item, size_t len,
			      bool if_absent);
/* Removes one occurrence, and compacts the filter after many. Returns false if there is none. */
bool cuckoo_delete(struct filter_editor *ed, const uint8_t *item, size_t len);
/* Moves fingerprints to earlier layers, and frees the last layers if they become empty. */
void cuckoo_compact(struct filter_editor *ed);

#endif
