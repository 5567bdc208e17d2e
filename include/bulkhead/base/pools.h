/* The limits of the memory pools in pools.def (ADR 7). Any process.
 *
 * A pool sets nothing aside: the data may use what the pools do not. So the shares need not add up
 * to less than node-memory. A pool with a `percent` is reserved through ipc/ledger.h.
 */
#ifndef BULKHEAD_BASE_POOLS_H
#define BULKHEAD_BASE_POOLS_H

#include <stdint.h>

/* Shares of node-memory: over the first line the data stops growing, over the second only what
 * reads or removes is run (docs/internals/MEMORY.md). */
enum { NODE_TIGHT_PERCENT = 90, NODE_FULL_PERCENT = 97 };
/* Loans that can be recalled end at the first, which leaves room for requests. Neither data nor
 * requests can take the memory up to the second. */
enum { NODE_LOAN_PERCENT = 95, NODE_RECOVERY_PERCENT = 99 };

/* A shard's shorter replies are never refused, so no pool counts them. */
enum { LONG_REPLY_BYTES = 16 << 10 };

#define POOL_UNLIMITED UINT64_MAX

enum pool {
#define POOL(id, ...) POOL_##id,
#include "bulkhead/base/pools.def"
#undef POOL
	POOL__COUNT
};

/* Who gets equal parts of a pool. */
enum pool_holders { AMONG_NOBODY, AMONG_PROXIES, AMONG_SHARDS, AMONG_PEERS };

/* What counts against the free memory besides the supervisor's last measurement. */
enum pool_counting {
	COUNTS_GROWTH,     /* the growth and the reservations of all processes since */
	COUNTS_CHARGES,    /* the bytes charged to this pool since, which limits a rate */
	COUNTS_ALL_GROWTH, /* also that during the measurement, at the risk of counting it twice */
};

/* A limit that is 0 does not apply. */
struct pool_rule {
	uint32_t share;               /* 1/n of node-memory */
	uint32_t bytes_max;           /* for one holder, even without node-memory */
	uint32_t free_share, percent; /* 1/n of the free memory below `percent` of node-memory */
	uint32_t exempt_bytes;        /* so much fits even on a full node */
	enum pool_counting counts;
	enum pool_holders among;
};

/* Inline, so that the rule of a constant pool costs no look-up. */
static inline const struct pool_rule *pool_rule(enum pool pool)
{
	static const struct pool_rule rules[POOL__COUNT] = {
#define POOL(id, name, contents, when_full, ...) { __VA_ARGS__ },
#include "bulkhead/base/pools.def"
#undef POOL
	};
	return &rules[pool];
}

/* Returns the fixed limit for one holder of the pool, or POOL_UNLIMITED. `node_bytes` is
 * node-memory, divided by the number of holders that the rule names; 0 means that there is none. */
static inline uint64_t pool_limit(enum pool pool, uint64_t node_bytes)
{
	const struct pool_rule *rule = pool_rule(pool);
	const uint64_t most = rule->bytes_max != 0 ? rule->bytes_max : POOL_UNLIMITED;

	if (rule->share == 0 || node_bytes == 0)
		return most;
	return node_bytes / rule->share < most ? node_bytes / rule->share : most;
}

#endif
