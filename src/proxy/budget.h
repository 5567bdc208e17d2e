/* What a proxy does about node-memory (worker/memory/budget.c is the other half). */
#ifndef BULKHEAD_PROXY_BUDGET_H
#define BULKHEAD_PROXY_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

enum { BUDGET_LONG_REPLY = 16 << 10 };

struct shardpage;

/* Over 90 % of node-memory. */
bool budget_is_tight(void);
/* Over 97 %. */
bool budget_is_full(void);
/* May a client's argument of so many bytes be received? It takes memory twice before it is data:
 * as it arrives, and in the slab. What others have only announced does not count, or silent clients
 * could keep everybody else from sending; what arrives is measured, and if it is too much, the
 * clients that hold most are closed. */
bool budget_allows_argument(uint64_t bytes);
/* May a client hold `bytes` of one request, transaction or reply? They are copied once more before
 * they are freed. Unlike above, this counts what was taken since the last measurement. */
bool budget_allows_holding(uint64_t bytes);
/* Is there ample room for a write of this size? Only then may it be split into parts, which workers
 * cannot refuse. Otherwise it needs two-phase commit, where they count exactly. */
bool budget_allows_parts(uint64_t bytes, uint64_t arguments);
/* What the tables of the proxy and the worker take for each argument of a request. */
enum { BUDGET_ARGUMENT_BYTES = 64 };
/* Bytes by which this proxy's clients have just pushed the node over all of node-memory, or 0. */
uint64_t budget_excess(void);
/* May output that cannot wait take `bytes` more, without filling over `percent` of node-memory? */
bool budget_allows_push(uint64_t bytes, unsigned percent);
/* May subscriptions take so many bytes more? Those of a cache's clients get a share of the node. */
bool budget_allows_subscriptions(uint64_t bytes);
/* Subscriptions of this proxy's clients take so many bytes more, or less. */
void budget_count_subscriptions(int64_t bytes);
/* The proxy's own replies, which no worker counts: may so many more bytes be made now? What has
 * been made since the last measurement counts too. */
bool budget_allows_output(uint64_t bytes);
void budget_spend(uint64_t bytes);
/* Unread replies that one client's pipeline may go on making; what a single command makes may be
 * more. */
uint64_t budget_client_bytes(void);
/* Returns true if a suspended client with so much unprocessed input may be read further. */
bool budget_allows_reading_ahead(uint64_t bytes);
/* A shard has answered with so many bytes. */
void budget_note_reply(uint64_t bytes);
/* May the shards be asked for so many more bytes in long replies, before memory is measured again?
 */
bool budget_allows_replies(uint64_t bytes);
/* All of node-memory; 0: no limit. */
uint64_t budget_node_bytes(void);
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
