/* The worker in cluster mode: it must not touch a partition that this node does not serve, because
 * its copy may be incomplete or dropped. Proxies check the keys first. This catches the keys that
 * scripts do not declare, and requests that were delayed while a partition moved.
 */
#ifndef BULKHEAD_WORKER_REQUEST_OWNERSHIP_H
#define BULKHEAD_WORKER_REQUEST_OWNERSHIP_H

#include <stdbool.h>

struct exec;
struct worker;

/* Once, before the first request. Sets w->checks_ownership on a member in cluster mode. */
void ownership_start(struct worker *w);
/* With checks_ownership, before a request that may be refused: not a part of a split write.
 * Returns true if it has answered TRYAGAIN. */
bool ownership_refuses(struct exec *x);
/* With checks_ownership, before each command of a script. Returns an error, or NULL. */
const char *ownership_script_refusal(const struct exec *x);
/* Answers a script's CLUSTER command in cluster mode. Returns false for anything else. */
bool ownership_answers(struct exec *x);

#endif
