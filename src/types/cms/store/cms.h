/* A count-min sketch (Cormode and Muthukrishnan, 2005), with the hash functions of Redis.
 *
 *   FILTER_HEADER  struct cms_header
 *   CMS_TOTAL      the sum of all increments, a u64
 *   CMS_COUNTERS   `depth` rows of `width` counters, each a u32
 */
#ifndef BULKHEAD_TYPES_CMS_STORE_CMS_H
#define BULKHEAD_TYPES_CMS_STORE_CMS_H

#include "types/filter/store/mutate_filter.h"

enum { CMS_TOTAL = 1, CMS_COUNTERS };
enum { CMS_DEPTH_MAX = 65536 }; /* each item costs a hash per row */

struct cms_header {
	uint64_t width, depth;
};

struct cms_header cms_header(const struct filter *f);
uint64_t cms_total(const struct filter *f);
uint32_t cms_estimate(const struct filter *f, const uint8_t *item, size_t len);

/* Returns the bytes of the counters, or 0 if there can be no such sketch. */
uint64_t cms_plan_bytes(const struct cms_header *h);
void cms_create(struct filter_editor *ed, const struct cms_header *h, uint64_t total);
/* Returns the new estimate. Counters stop at UINT32_MAX. */
uint32_t cms_add(struct filter_editor *ed, const uint8_t *item, size_t len, uint64_t amount);

#endif
