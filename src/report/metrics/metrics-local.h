/* The analysis of sampled keys. */
#ifndef BULKHEAD_REPORT_METRICS_METRICS_LOCAL_H
#define BULKHEAD_REPORT_METRICS_METRICS_LOCAL_H

#include <stdbool.h>

#include "bulkhead/base/buf.h"
#include "bulkhead/base/colocate.h"
#include "bulkhead/base/settings.h"
#include "bulkhead/crdt/wire.h"
#include "bulkhead/ipc/key_samples.h"

/* ---- key_families.c ---- */
/* Groups sampled keys into families by their prefixes, and finds how requests combine them. */

enum { FAMILIES_MAX = 256, FAMILY_IDS = 4, FAMILY_REQUESTS_MAX = 1024 };

enum key_relation {
	RELATION_NONE,  /* one key, or arbitrary ones: MGET page:1 page:7 */
	RELATION_ID,    /* all have the same id: cart:7 and user:7:name */
	RELATION_FIXED, /* some have fixed names: jobs:waiting and jobs:7 */
};

/* One fixed name, or all names in which an id follows a prefix. */
struct key_family {
	struct slice prefix;
	bool has_ids;
	unsigned id_count;
	struct slice id[FAMILY_IDS]; /* the first distinct ones */
	double weight, fixed_weight; /* estimated accesses: all, and those with RELATION_FIXED */
	double cross_shard_weight;   /* estimated requests */
};

struct family_key {
	struct slice name, id; /* the id is a part of the name; empty: none */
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

/* ---- colocate_advice.c ---- */
/* Derives a value of the setting `colocate` from sampled requests. No I/O. */

struct colocate_advice {
	char value[COLOCATE_TEXT_SIZE]; /* the rule in force and new patterns; empty: none helps */
	bool is_rule_full;              /* some patterns did not fit */
	double cured_share; /* of the cross-shard requests: those whose keys then have one tag */
	bool is_helped[FAMILIES_MAX];
};

/* `current` is the rule in force. */
void colocate_advise(const struct key_families *families, const char *current,
		     struct colocate_advice *ret);

/* Appends the shell command that applies the advice to a standalone node. */
void colocate_advice_write_command(const struct colocate_advice *advice, struct buf *out);
/* Appends lines that say how to apply it to a node with these settings. */
void colocate_advice_write_remedy(const struct colocate_advice *advice, const struct settings *s,
				  struct buf *out);

/* ---- cross_shard_report.c ---- */
/* The part of `bulkheadctl hotkeys` that explains cross-shard requests. */

struct cross_shard_query {
	const struct settings *settings;
	const struct key_samples *sets;
	unsigned set_count;
	uint64_t seconds, rows_max;
	bool is_json;
};

/* Appends a member to an open JSON object, or text, which is empty if no sample crossed shards. */
void cross_shard_report(const struct cross_shard_query *query, struct buf *out);

#endif
