/* What the supervisor knows, as text for operators and as JSON for programs. */
#ifndef BULKHEAD_SUPERVISOR_ADMIN_STATUS_H
#define BULKHEAD_SUPERVISOR_ADMIN_STATUS_H

#include "bulkhead/base/buf.h"

#include "supervisor.h"

/* Each appends to *out. status_ps() reads /proc, which takes well under a millisecond per role. */
void status_text(struct supervisor *sup, struct buf *out);
void status_json(struct supervisor *sup, struct buf *out);
void status_ps(struct supervisor *sup, struct buf *out);

/* Returns true if startup has completed, and a process is down or without a heartbeat, or a shard
 * rejects writes because of its WAL. */
bool status_is_degraded(struct supervisor *sup);

/* "ok", "degraded", "starting" or "stopping". */
const char *status_node_health(struct supervisor *sup);

/* The name of the slot's state, or "frozen" or "stalled". */
const char *status_role_state(const struct slot *slot);

/* Appends ok, degraded, starting or stopping, and a line per problem. Returns true for ok. */
bool status_health(struct supervisor *sup, struct buf *out);

/* Draws how far the shards have loaded their files, if stderr is a terminal. The next line of the
 * log covers it. */
void status_draw_progress(const struct supervisor *sup);

/* "3d 4h", "5m 6s", "7s" */
void format_age(uint64_t ms, char *dst, size_t size);

#endif
