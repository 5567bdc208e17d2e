/* What all proxies know about the clients that are blocked on several shards: their keys, and
 * whether one of them is about to be served (ADR 105). Proxy only; nothing blocks. */
#ifndef BULKHEAD_PROXY_ROUTING_AWAITED_H
#define BULKHEAD_PROXY_ROUTING_AWAITED_H

#include "proxy.h"

struct awaited;

/* Removes what the slot's previous process has published. */
void awaited_start(void);
/* Publishes the keys of a blocked command. Never fails. */
struct awaited *awaited_create(const struct arg *argv, const struct key_ref *keys, int count);
/* The command has ended. Its keys stay published until the clients behind it have been served. */
void awaited_destroy(struct awaited *a);
/* Once a turn. */
void awaited_step(void);

/* Returns the position among the command's keys of the one with this hash_bytes(), or -1. */
int awaited_index(const struct awaited *a, uint64_t hash);

/* These return true if any proxy, or this one, has published keys. */
bool awaited_any(void);
bool awaited_any_here(void);
/* Returns true if this proxy alone seems to have published a name with this hash_bytes(). */
bool awaited_only_here(uint64_t hash);
/* Returns true if a proxy has published this name, in any database; rarely also if none has. */
bool awaited_has(const struct arg *key);
/* Returns true if each client that was made ready up to this monotonic time has had its turn, or
 * has not taken it within BH_TOLD_NS. */
bool awaited_are_served(uint64_t until_ns);

#endif
