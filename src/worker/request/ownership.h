/* The worker in cluster mode: it must not touch a partition that this node does not serve, because
 * its copy may be incomplete or dropped. Proxies check the keys first. This catches the keys that
 * scripts do not declare, and requests that were delayed while a partition moved.
 *
 * Under `writers = primary` it is also the fence, in any mode: the shard changes only the
 * partitions that the routes call writable, and only while the lease lasts.
 */
#ifndef BULKHEAD_WORKER_REQUEST_OWNERSHIP_H
#define BULKHEAD_WORKER_REQUEST_OWNERSHIP_H

#include <stdbool.h>

struct exec;
struct request_head;
struct mesh_routes;
struct worker;

/* Once, before the first request. w->checks_ownership is set while the checks are needed. */
void ownership_start(struct worker *w);
/* Between transactions: moves the shard's fence to where the routes and the lease put it. */
void ownership_refresh(void);
const struct mesh_routes *ownership_routes(void);
/* Under full replication: return true if this node may write the partition, or all of them. */
bool ownership_may_write(unsigned partition);
bool ownership_may_write_all(void);
/* With checks_ownership, before each request. Returns true if it has answered TRYAGAIN or
 * READONLY. */
bool ownership_refuses(struct exec *x);
/* Returns true if that would let any request pass, since this node is the primary of all keys. */
bool ownership_leads_all(void);
/* After ownership_refuses(). Returns true for a read that may touch a closed partition
 * (ADR 171). */
bool ownership_may_show_part(const struct exec *x, const struct request_head *head);
/* With checks_ownership, before each command of a script. Returns an error, or NULL. */
const char *ownership_script_refusal(const struct exec *x);
/* At the end of a group, or of a script or two-phase commit that writes, under `writers = primary`.
 * Returns an error if the node has lost partitions or its lease meanwhile, since another node may
 * have taken writes. */
const char *ownership_late_refusal(void);
/* Answers a script's CLUSTER command in cluster mode. Returns false for anything else. */
bool ownership_answers(struct exec *x);

#endif
