/* The interface of src/mesh/primary, with a section for each file. */
#ifndef BULKHEAD_MESH_PRIMARY_PRIMARY_H
#define BULKHEAD_MESH_PRIMARY_PRIMARY_H

#include "state/mesh.h"

/* ---- primary.c ---- */

/* After the member table has been opened. */
void primary_open(struct mesh *m, const struct mesh_config *config);
void primary_configure(struct mesh *m, const struct mesh_options *options);
/* A worker has lost writes, which this node must fetch before it leads again. */
void primary_note_loss(struct mesh *m);
/* After the input of a step and before its output. */
void primary_step(struct mesh *m, bool is_tick);
void primary_describe(const struct mesh *m, struct mesh_status *ret);

/* ---- announce.c ---- */

/* Encodes this node's mode, stance and records. They go to each link once they have changed. */
void announce_update(struct mesh *m);
/* `is_due`: the lease is to be renewed. */
void announce_send(struct mesh *m, struct peer_link *l, bool is_due);
void announce_on_primary(struct mesh *m, struct peer_link *l, struct wire *in);
/* Stops waiting for the reshard of the member with that address. */
void announce_note_failed_dial(struct mesh *m, const struct address *a);

/* ---- busy.c ---- */

/* Finds the partitions, other than `active`, whose worker runs and has not answered for 0.5 s. */
void busy_assess(struct busy *b, const struct worker_channel *channels, unsigned shards,
		 const struct partset *active, uint64_t now_us);
/* Returns the partitions in which this node cannot agree to a successor yet, because that lacks
 * writes which a worker that is busy or down has yet to report. */
struct partset busy_unreported(const struct mesh *m);
/* At the end of a step: finds out whether this node waits for its own or its peers' workers. */
void busy_review(struct busy *b, const struct mesh *m);
/* Returns true if it has waited for its peers' so long that it announces that. */
bool busy_awaits_peers(const struct busy *b, uint64_t now_us);

/* ---- crash.c ---- */

/* Reads the state of crashed shards. Once per step, before any decision about primaries. */
void crash_step(struct mesh *m);
/* During a handover: releases what would wait for a crashed shard. */
void crash_hand_over(struct mesh *m);
/* Returns true unless the shard has crashed and may have writes that gossip has not seen. */
bool crash_knows_writes(const struct worker_channel *channel);

/* ---- election.c ---- */

/* Finds out whether this node is unhealthy, and which partitions it is ready to lead. */
void election_assess(struct mesh *m);
/* Returns true if this node must not lead the partition, because its data is at no cut. */
bool election_is_torn(const struct mesh *m, unsigned p);
/* Orders the nodes as primaries of a partition; the highest is preferred. Below 2^48. */
uint64_t election_priority(const struct mesh *m, unsigned p, unsigned node_id);
/* Returns true if the peer is heard and ready to lead the partition. */
bool election_is_ready(const struct mesh *m, unsigned p, unsigned node_id);
/* Returns the best peer that is ready to lead the partition and not barred from it, or 0. */
unsigned election_best_peer(const struct mesh *m, unsigned p);
/* The same among the peers that have been silent for less than that. */
unsigned election_best_peer_within(const struct mesh *m, unsigned p, uint64_t silence_us);
/* Returns a peer whose agreement or writes this node needs before it leads, or NULL. */
const struct peer_link *election_awaited(const struct mesh *m, unsigned p);
/* Returns a peer that cannot send writes which this node needs before it leads, or NULL. */
const struct peer_link *election_stalled_peer(const struct mesh *m, unsigned p);
/* Returns a member whose consistency or replication-factor keeps this node from leading, or 0. */
unsigned election_member_in_other_mode(const struct mesh *m);
/* Returns true if a new record has named this node less than that long ago. The record's own time
 * is by its author's clock. */
bool election_was_named_within(const struct mesh *m, uint64_t us);
/* Claims the vacant partitions for which this node is the best, and activates its records. */
void election_step(struct mesh *m);

/* ---- handover.c ---- */

/* A member, or this node, asks for a handover. It is ignored while another request is served. */
void handover_request(struct mesh *m, const struct handover_request *request);
/* Returns true if a peer is ready to lead one of this node's partitions. */
bool handover_is_possible(const struct mesh *m);
/* Returns true once the proxies have finished all that they sent under the earlier routes. */
bool handover_is_drained(struct mesh *m);
void handover_step(struct mesh *m);
enum handover_kind handover_kind(const struct mesh *m);

/* ---- leaders.c ---- */

static inline const struct leadership_record *leader_of(const struct mesh *m, unsigned p)
{
	return &m->members.table.primary[p];
}

/* The record in the routes and the status. A successor that has not received its record would
 * refuse clients or send them back, so until then they wait on its predecessor. */
static inline const struct leadership_record *leader_for_clients(const struct mesh *m, unsigned p)
{
	return partset_has(&m->primary.unconfirmed, p) ? &m->primary.shown[p] : leader_of(m, p);
}

/* Takes the next term of a partition for this node or a connected one. */
void leaders_appoint(struct mesh *m, unsigned p, unsigned node_id, enum primary_reason reason);
/* Replaces a record. This node stops leading the partition, even if the record names it. */
void leaders_store(struct mesh *m, unsigned p, const struct leadership_record *record);
/* Returns true if a peer could still lead under an earlier record, with this node's agreement. */
bool leaders_have_open_agreement(const struct mesh *m, unsigned p);
/* Takes partitions from the workers. They are `unfenced` until the workers have noticed. */
void leaders_revoke(struct mesh *m, const struct partset *partitions);
/* Ends `unfenced` where the workers have answered. */
void leaders_confirm_fence(struct mesh *m);
/* Ends `unconfirmed` where the successor has announced the record, or waiting is of no use. */
void leaders_confirm_successors(struct mesh *m);
/* Returns true while this node is the predecessor in an unconfirmed partition. */
bool leaders_await_successor(const struct mesh *m);
struct primary_share leaders_share(const struct mesh *m, unsigned node_id);
/* Returns a peer that is named as a partition's primary and does not take its writes, or NULL. */
const struct peer_link *leaders_idle_primary(const struct mesh *m);

/* ---- mode.c ---- */

/* A peer says that this mode is in force. */
void mode_merge(struct mesh *m, struct writers_mode mode);
/* Changes the mode if all members have the other one in their settings. */
void mode_tick(struct mesh *m);
/* Returns a node whose setting names the mode that is not in force, or 0. */
unsigned mode_dissenter(const struct mesh *m);

/* ---- own_writes.c ---- */

/* Both return true if the counts of WAIT may have changed. */

/* After the records or the peers' announcements may have changed. */
bool own_writes_review(struct own_writes *own, const struct mesh *m);
/* With every step. */
bool own_writes_step(struct own_writes *own, const struct mesh *m);

/* ---- priority.c ---- */

/* replica-priority: which node is preferred as the next primary. It only decides among nodes that
 * may safely lead, so nodes can disagree about it without harm. */

#define ALL_BARRED_ADVICE \
	"every node that could take over has replica-priority 0; change that on one of them"

/* Puts this node's settings into its stance, as far as the peers can learn of them. */
void priority_announce(struct mesh *m);
/* Returns a number below 2^31 that is higher for a better replica-priority. */
uint32_t priority_rank(const struct mesh *m, unsigned node_id);
/* Returns true if a member that holds the partition is not known to have priority 0. */
bool priority_has_candidate(const struct mesh *m, unsigned p);
/* Returns true if the node may become the partition's primary only when an operator names it. */
bool priority_bars(const struct mesh *m, unsigned p, unsigned node_id);
/* Returns true if that holds for all that could lead it, of this node and those that it hears. */
bool priority_bars_all_heard(const struct mesh *m, unsigned p);

/* ---- quorum.c ---- */

/* Returns how many members a primary must hear, itself included. */
unsigned quorum_size(const struct mesh *m);
/* Returns true if the peer is heard and has announced its records. `l` may be NULL. */
bool quorum_is_informed_by(const struct mesh *m, const struct peer_link *l);
/* Renews the lease, and finds the members that have failed and the vacant partitions. */
void quorum_step(struct mesh *m);
void quorum_note_unlink(const struct mesh *m, const struct peer_link *l);
/* Sets whether the peer keeps its role for RESTART_GRACE_US, even without a link. */
void quorum_note_restart(const struct mesh *m, const struct peer_link *l, bool is_restarting);
void quorum_send_lease(const struct mesh *m, struct peer_link *l);
void quorum_on_lease(struct mesh *m, struct peer_link *l, struct wire *in);

/* ---- unmerged.c ---- */

/* Sets `primary.deferred` of every link. */
void unmerged_assess(struct mesh *m);
/* Returns a peer with writes that this node must have to lead the partition, but cannot merge.
 * Returns NULL if there is none. */
const struct peer_link *unmerged_blocker(const struct mesh *m, unsigned p);

#endif
