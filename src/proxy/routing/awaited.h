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

/* Returns true if any proxy has published keys. */
bool awaited_any(void);
/* Returns true if a proxy has published this name, in any database; rarely also if none has. */
bool awaited_has(const struct arg *key);
/* Returns true if each client that was made ready up to this monotonic time has had its turn, or
 * has not taken it within BH_TOLD_NS. */
bool awaited_are_served(uint64_t until_ns);

#endif
