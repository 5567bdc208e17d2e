/* What the files of src/mesh share. */
#ifndef BULKHEAD_MESH_MESH_LOCAL_H
#define BULKHEAD_MESH_MESH_LOCAL_H

#include "state/mesh.h"

/* ---- catch_up.c ---- */

/* After the member table has been opened. */
void catch_up_init(struct mesh *m, enum mesh_catch_up state);
void catch_up_open(struct mesh *m, const struct peer_link *l);
/* Partitions have become lost. The node is behind, but its other shards serve. */
void catch_up_note_lost(struct mesh *m);
/* Serves nobody until the next link. */
void catch_up_refuse_clients(struct mesh *m);
/* An address in `peers` has refused this node for not being in strong mode. If the node is new, it
 * serves nobody until it has a link: its replies would not be the cluster's. */
void catch_up_note_strong_seed(struct mesh *m);
/* Returns true if the node is empty, and serves nobody because its seeds have not answered. */
bool catch_up_awaits_cluster(const struct mesh *m);
/* A worker may have fewer writes than it has reported. `cause` completes "shard 0 of node 1". */
void catch_up_after_loss(struct mesh *m, unsigned shard, const char *cause);
/* Takes the clock in a HELLO, also if that is refused. */
void catch_up_note_clock(struct mesh *m, const struct mesh_stream *s, uint64_t wall_ms);
/* Ahead of ownership_tick(), which acts on the result. */
void catch_up_tick(struct mesh *m);

/* ---- commands.c ---- */

/* Appends a line to the output and returns MESH_FAILED. */
enum mesh_result command_fail(const struct mesh_command *c, const char *fmt, ...)
	__attribute__((format(printf, 2, 3)));

/* ---- failover.c ---- */

enum mesh_result failover_run(struct mesh *m, const struct mesh_command *c);

/* ---- handshake.c ---- */

void handshake_on_hello(struct mesh *m, struct mesh_stream *s, struct wire *in);
void handshake_step(struct mesh *m, struct mesh_stream *s);

/* ---- idle.c ---- */

/* Ticks are less frequent while nothing happens on the node or its links. */

/* For any message that an idle node does not get. */
static inline void idle_note_activity(struct mesh *m)
{
	m->active_us = m->now.mono_us;
}

/* At the end of a step. Returns the time of the next tick, which may have passed. */
uint64_t idle_next_tick_us(struct mesh *m);

/* ---- offsets.c ---- */

/* The writes of this node that a peer has not acknowledged, and how long it has lacked them. */
struct lag {
	uint64_t bytes, ms;
};

/* `peer` is NULL for a node that has never connected. */
struct lag offsets_lag(const struct mesh *m, const struct peer *peer);
/* Returns true while the peer takes states from this node, or has partitions to catch up on. */
bool offsets_needs_state(const struct mesh *m, const struct peer_link *l);
/* Returns how long that has lasted. Such a peer lags even if this node has written nothing. */
uint64_t offsets_state_lag_ms(const struct mesh *m, const struct peer_link *l);

void offsets_tick(struct mesh *m);
void offsets_send(const struct mesh *m, struct peer_link *l);
void offsets_on_offset(struct mesh *m, struct peer_link *l, struct wire *in);

/* ---- peer_input.c ---- */

void peer_input_read(struct mesh *m, struct mesh_stream *s);

/* ---- peer_link.c ---- */

void connection_destroy(struct mesh *m, struct mesh_stream *s);
void link_create(struct mesh *m, struct mesh_stream *s, struct peer *peer);
void link_destroy(struct mesh *m, struct peer_link *l);

/* ---- rebalance.c ---- */

enum mesh_result rebalance_run(struct mesh *m, const struct mesh_command *c);

/* ---- recover.c ---- */

enum mesh_result recover_run(struct mesh *m, const struct mesh_command *c);

/* ---- rule.c ---- */

/* Handles PEER_RULE. */
void rule_on_offer(const struct mesh *m, struct mesh_stream *s, struct wire *in);
/* After HELLO: returns true once both nodes are known to have the same placement rule. Ends the
 * connection if they have not. */
bool rule_check(struct mesh *m, struct mesh_stream *s);
/* Repeats the handshakes that began before the node knew of its relocations. */
void rule_step(struct mesh *m);
/* Remembers a member's rule, also if it is refused. */
void rule_note_peer(struct mesh *m, const struct mesh_stream *s, const char *value);

/* ---- rule_change.c ---- */

/* Updates the member table's `rule_change`. Ahead of repair_step(). */
void rule_change_tick(struct mesh *m);
/* Records when the node may change its rule. After the acknowledgements of a step. */
void rule_change_step(struct mesh *m);
/* Returns true if the node runs only to deliver its writes, and must not make more. */
bool rule_change_is_postponed(const struct mesh *m);

/* ---- shard_repair.c ---- */

/* `bulkheadctl cluster repair-shard`. */
enum mesh_result shard_repair_run(struct mesh *m, const struct mesh_command *c);
/* Ends repairs, and begins them with recover = peers. After catch_up_tick(). */
void shard_repair_tick(struct mesh *m);

/* ---- shard_view.c ---- */

void shard_view_read(struct mesh *m, struct worker_channel *channel);
void shard_view_detach(struct mesh *m, struct worker_channel *channel);
/* Looks at the backlog and counts the new records, except merged deltas. Returns true if it has
 * grown. */
bool shard_view_scan(struct mesh *m, struct worker_channel *channel, uint64_t *count);
/* Completes the output of a step. */
void shard_view_flush(struct mesh *m, struct worker_channel *channel);
/* Returns true if all backlogs have been scanned, and every worker will report its next write. */
bool shard_view_is_quiet(const struct mesh *m);
/* Notes the vectors that the beginning or the failure of a load has changed. */
void shard_view_follow_load(struct mesh *m);

#endif
