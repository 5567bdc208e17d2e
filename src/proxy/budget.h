/* What a proxy does about node-memory (worker/memory/budget.c is the other half). */
#ifndef BULKHEAD_PROXY_BUDGET_H
#define BULKHEAD_PROXY_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

#include "bulkhead/base/pools.h"

struct shardpage;

/* Joins the ledger, once all pages are mapped. */
void budget_init(void);
/* Due whenever shardpages have been unmapped or replaced: the ledger points into them. */
void budget_watch_holders(void);
/* Returns true if the node, with all reservations, is above `percent` of node-memory. */
bool budget_is_above(unsigned percent);
/* Over 90 % of node-memory. */
bool budget_is_tight(void);
/* Over 97 %. */
bool budget_is_full(void);
/* Returns true if `bytes` fit into the pool (base/pools.def); otherwise the caller takes the action
 * that its row names. A large amount is reserved until the turn ends; by then the allocators count
 * what was really taken. */
bool budget_allows(enum pool pool, uint64_t bytes);
/* The same without a reservation. */
bool budget_would_allow(enum pool pool, uint64_t bytes);
/* Counts `bytes` against a pool with COUNTS_CHARGES until the next measurement. */
void budget_charge(enum pool pool, uint64_t bytes);
/* Returns the pool's fixed limit for this proxy, or POOL_UNLIMITED. */
uint64_t budget_limit(enum pool pool);
/* What the tables of the proxy and the worker take for each argument of a request. */
enum { BUDGET_ARGUMENT_BYTES = 64 };
/* Bytes by which this proxy's clients have just pushed the node over all of node-memory, or 0. */
uint64_t budget_excess(void);
/* Subscriptions of this proxy's clients take so many bytes more, or less. */
void budget_count_subscriptions(int64_t bytes);
/* Returns the bytes that the subscriptions of all proxies take. */
uint64_t budget_subscription_bytes(void);
/* Bytes over 97 %, or 0. */
uint64_t budget_overrun(void);
/* The error for a command over several shards, with these flags (enum command_flag), that must not
 * be published, or NULL. `bytes` is what its arguments take. */
const char *budget_refusal(const struct shardpage *page, uint32_t flags, uint64_t bytes);
/* Returns true if a command with these flags may free the memory that the connection's next write
 * needs, on any shard. */
bool budget_awaits_release(uint32_t flags);
/* Returns true while writes must wait for a full cache to release memory (ADR 38). */
bool budget_awaits_eviction(void);
/* Once a turn: tells other proxies what this one has taken, and learns what they have. Sets
 * proxy.is_crowded while clients have filled the node up to 97 %. */
void budget_step(void);
/* From the cron: gives freed heap and slab memory back to the kernel. */
void budget_cron(void);

#endif
