/* The interface of src/mesh/sync/causal, with a section for each file. */
#ifndef BULKHEAD_MESH_SYNC_CAUSAL_CAUSAL_H
#define BULKHEAD_MESH_SYNC_CAUSAL_CAUSAL_H

#include "state/causal.h"

/* ---- causal.c ---- */

/* Functions named causal_* may be called in either mode, and do nothing in eventual mode. */

void causal_create(struct mesh *m, const struct mesh_config *config);
void causal_step(struct mesh *m);
void causal_on_shard_cut(struct mesh *m, struct worker_channel *channel, uint64_t number,
			 uint64_t position);
void causal_abandon_round(struct mesh *m);
void causal_note_refusal(struct mesh *m);
void causal_note_vector(struct mesh *m, unsigned p);
/* Returns true while writes from a closed link may still reach a worker, behind the next poll. */
bool causal_has_leftovers(const struct mesh *m);
/* Strong mode: returns true if the next write would start a round at once. */
bool causal_awaits_writes(struct mesh *m);
bool causal_is_stalled(const struct mesh *m);
/* Causal mode: sends the last writes of a node whose crashed shard prevents any round.
 * No shard may write any more, and the backlogs must have been scanned. Returns false if there is
 * no consistent cut. Otherwise the links must end before the next round. */
bool causal_send_final_cut(struct mesh *m);

/* ---- cuts.c ---- */

/* Functions named causal_* may be called in either mode, and do nothing in eventual mode. */

void causal_open_link(struct mesh *m, struct peer_link *l);
void causal_close_link(struct mesh *m, struct peer_link *l);
void causal_on_cut(const struct mesh *m, struct peer_link *l, struct wire *in);
void causal_on_ask(struct peer_link *l, struct wire *in);
/* Returns true if it has taken the message in place of the worker. */
bool causal_on_publish(struct peer_link *l, struct slice message);
/* Returns true if a message of the peer waits for a cut. */
bool causal_queues_messages(const struct peer_link *l);
/* Returns false if repair must not use the peer now. */
bool causal_is_source(const struct mesh *m, const struct peer_link *l);
/* Looks for cuts that have been reached, and sends the asks that are due. */
void cuts_step(struct mesh *m, struct peer_link *l);
/* Returns true if the peer needs a new cut. */
bool cuts_are_due(const struct mesh *m, const struct peer_link *l);
/* After a round. */
void cuts_send(struct mesh *m, struct peer_link *l, bool is_inconsistent);
void cuts_reset(struct peer_link *l);

/* ---- gate.c ---- */

/* Functions named causal_* may be called in either mode, and do nothing in eventual mode. */

void causal_describe(const struct mesh *m, struct mesh_status *status);
/* Between rounds. */
void gate_step(struct mesh *m);
/* Returns true if the next round must close the gate or keep it closed. */
bool gate_closes(const struct mesh *m);
bool gate_wants_round(const struct mesh *m);
/* Returns true if a shard may lack a dependency. */
bool gate_is_inconsistent(const struct mesh *m);
void gate_note_round(struct mesh *m);

/* ---- library_set.c ---- */

/* Strong mode: the function libraries travel inside the cut that they belong to, as one value. */

void library_set_on_worker(struct mesh *m, struct wire *in);
/* Appends the field of PEER_CUT: the set, or an empty string if the peer has it. */
void library_set_put(const struct mesh *m, struct link_cuts *cuts, bool lists_all, struct buf *out);
/* A cut with that field has been reached. */
void library_set_reach(struct mesh *m, struct slice set);
/* Appends an item to a shard's WORKER_ROUND if the round's cut has changed the set. */
void library_set_stage(struct mesh *m, struct buf *items);
/* All shards hold the round's cut. */
void library_set_note_held(struct mesh *m);

/* ---- log.c ---- */

/* For strong mode only. */

/* Returns true unless the shards are known to be at one cut, or at a cut and this node's own
 * writes. */
bool log_is_partial(const struct mesh *m);
/* Returns true if the next round can bring the shards to the cut that was reached last. */
bool log_can_complete(const struct mesh *m);

bool log_wants_round(const struct mesh *m);
/* Sets `round_cut` and `round_leads`. */
void log_begin_round(struct mesh *m);
/* Returns true if the round has made a cut for the replicas. */
bool log_end_round(struct mesh *m);

/* Returns the first cut, or NULL. */
const struct queued_cut *cut_queue_first(const struct cut_queue *q);
void cut_queue_pop(struct cut_queue *q);

/* ---- pending.c ---- */

/* Functions named causal_* may be called in either mode, and do nothing in eventual mode. */

/* Returns true if it has taken the item in place of the worker. */
bool causal_defer(struct mesh *m, enum worker_message type, struct slice item);
/* Returns true if a message waits for a round. */
bool causal_defers_messages(const struct mesh *m);
/* Returns what repair must fetch from the peer: in eventual mode, always the target. */
const struct vector *causal_goal(const struct mesh *m, const struct peer_link *l, unsigned p);
/* Returns true if a round would have something to merge. */
bool pending_is_ready(const struct mesh *m);
/* Returns true if more is held than may wait, and no round can change that. */
bool pending_overflows(const struct mesh *m);
/* Sends the items of all but the `spared` shards to the workers, outside any round, and adds
 * their writes to `writes`. */
void pending_flush(struct mesh *m, uint64_t spared, struct vectors *writes);
/* Forgets all items and cuts; repair fetches the writes again. No merge may be under way. */
void pending_reset(struct mesh *m);
void pending_review_states(struct mesh *m);
void pending_limit_feeding(struct mesh *m);

/* ---- replace.c ---- */

/* These four may be called in any mode. */

/* Returns true if the partition can take no delta before a state. */
bool replace_blocks(const struct mesh *m, unsigned p);
/* Returns true if that state is to be fetched now. */
bool replace_is_due(const struct mesh *m, unsigned p);
/* Returns true if the worker's vector may name uncommitted writes. */
bool replace_is_unfinished(const struct mesh *m, unsigned p);
/* The partition's copy is in the redo file. */
void replace_note_copy(struct mesh *m, unsigned p);

/* Between rounds: finds the partitions to replace, once the primary's base has arrived. */
void replace_plan(struct mesh *m);
/* Returns true if every copy that is needed has arrived. */
bool replace_is_fed(const struct mesh *m);
/* The pending items are dropped, and `fed` starts over. */
void replace_reset(struct mesh *m);
/* The shards may be back at their uncommitted writes, after a recovery from files or a
 * failed load. */
void replace_note_loss(struct mesh *m);

#endif
