#ifndef BULKHEAD_CRDT_OBJECT_STAMPS_H
#define BULKHEAD_CRDT_OBJECT_STAMPS_H

#include "replica-local.h"

/* Returns the span of the partition's dots that this node may continue, without an upper end. */
struct span replica_own_span(const struct replica *r, unsigned partition);
/* Returns this node's latest dot in the partition, or 0. */
uint64_t replica_own_last(const struct replica *r, unsigned partition);

/* Starts the check of shard_steady_ms(). A new epoch takes the clock as it is. */
void replica_watch_clock(struct replica *r, bool is_new_epoch);
/* Begins an epoch above every stamp that this node can have issued. Outside a transaction. */
void replica_begin_epoch(struct replica *r);
/* Like mut_membership(), but keeps the time of an epoch on trial out of the WAL. */
void replica_mut_membership(struct replica *r, unsigned membership);

/* These four run outside a transaction. */
/* Begins an epoch on trial again if the clock has been set back. It must precede each message from
 * gossip, because the first stamp ends the trial. */
void replica_review_trial(struct replica *r);
/* Returns a time that all later stamps exceed, even if the clock goes back. While the epoch is on
 * trial, that holds only up to the wall clock. */
uint64_t replica_promise_clock(struct replica *r);
/* Takes the clock of the peers, or 0 if none is connected. Without peers it is the node's own. */
void replica_hear_clock(struct replica *r, uint64_t other_ms);
/* Takes a stamp of this node that a peer has and the shard lacks, or 0. Later writes belong to an
 * epoch above it. */
void replica_hear_lost_stamp(struct replica *r, uint64_t stamp);

/* Returns how far the shard's stamps are ahead of the clock because it was set back, or 0. */
uint64_t replica_set_back_ms(const struct shard *sh);
/* Returns true if a peer's stamp is too far ahead of the clock to be merged yet. */
bool replica_is_stamp_early(const struct replica *r, uint64_t stamp);
bool replica_is_time_early(const struct replica *r, uint64_t time_ms);

#endif
