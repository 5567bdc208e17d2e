/* Groups sampled keys into families by their prefixes, and finds how requests combine them. */
#ifndef BULKHEAD_REPORT_METRICS_KEY_FAMILIES_H
#define BULKHEAD_REPORT_METRICS_KEY_FAMILIES_H

#include <stdbool.h>
#include <stddef.h>
#include <string.h>

#include "bulkhead/ipc/key_samples.h"

enum { FAMILIES_MAX = 256, FAMILY_IDS = 4, FAMILY_REQUESTS_MAX = 1024 };

struct key_text {
	const uint8_t *ptr;
	size_t len;
};

static inline bool key_text_equal(struct key_text a, struct key_text b)
{
	return a.len == b.len && (a.len == 0 || memcmp(a.ptr, b.ptr, a.len) == 0);
}

enum key_relation {
	RELATION_NONE,  /* one key, or arbitrary ones: MGET page:1 page:7 */
	RELATION_ID,    /* all have the same id: cart:7 and user:7:name */
	RELATION_FIXED, /* some have fixed names: jobs:waiting and jobs:7 */
};

/* One fixed name, or all names in which an id follows a prefix. */
struct key_family {
	struct key_text prefix;
	bool has_ids;
	unsigned id_count;
	struct key_text id[FAMILY_IDS]; /* the first distinct ones */
	double weight, fixed_weight;    /* estimated accesses: all, and those with RELATION_FIXED */
	double cross_shard_weight;      /* estimated requests */
};

struct family_key {
	struct key_text name, id; /* the id is a part of the name; empty: none */
	unsigned family;
};

struct family_request {
	const struct key_sample *sample;
	enum key_stratum stratum;
	enum key_relation relation;
	double weight;
	unsigned count; /* at least 1 */
	struct family_key key[KEY_SAMPLE_KEYS];
};

struct key_families {
	unsigned count, request_count;
	struct key_family family[FAMILIES_MAX]; /* the first has the names that fit no other */
	struct family_request request[FAMILY_REQUESTS_MAX];
};

/* Returns the analysis of `count` untrusted sets, which must outlive it. The caller frees it. */
struct key_families *key_families_create(const struct key_samples *sets, unsigned count);

/* Returns true if the family must stay on all shards: it is unbounded, and most of its accesses
 * would gain nothing on one. */
static inline bool key_family_is_spread(const struct key_family *f)
{
	return f->has_ids && (f->prefix.len == 0 || 2 * f->fixed_weight < f->weight);
}

#endif
