/* The interface of src/mesh/consensus, with a section for each file. */
#ifndef BULKHEAD_MESH_CONSENSUS_CONSENSUS_H
#define BULKHEAD_MESH_CONSENSUS_CONSENSUS_H

#include "state/mesh.h"

/* ---- consensus.c ---- */

/* All may be called in any mode, and do nothing outside strong mode. */

/* After causal_create() and members_open(). */
void consensus_open(struct mesh *m, const struct mesh_config *config);
void consensus_open_link(struct peer_link *l);
void consensus_close_link(struct mesh *m, struct peer_link *l);
/* Before primary_step(). */
void consensus_step(struct mesh *m, bool is_tick);
/* Ahead of the link's deltas. */
void consensus_send(struct mesh *m, struct peer_link *l);
void consensus_on_message(struct mesh *m, struct peer_link *l, enum peer_type type,
			  struct wire *in);

/* ---- campaign.c ---- */

/* Follows, votes, campaigns and wins, as the peers' election states allow. */
void campaign_step(struct mesh *m);
/* Returns the highest term that this node has heard of. */
uint64_t campaign_latest_term(const struct mesh *m);
/* This node is no primary or candidate from now on, and its lease ends. */
void campaign_step_down(struct mesh *m);

/* ---- commit.c ---- */

/* Advances what is durable and committed, and on the primary the lease. */
void commit_step(struct mesh *m, bool is_tick);
/* Sends the heartbeat or the acknowledgement that is due. */
void commit_send(struct mesh *m, struct peer_link *l);
void commit_on_heartbeat(struct peer_link *l, struct wire *in);
void commit_on_accepted(struct mesh *m, struct peer_link *l, struct wire *in);

/* ---- describe.c ---- */

/* After primary_describe(). Does nothing outside strong mode. */
void consensus_describe(const struct mesh *m, struct mesh_status *ret);

/* ---- election_state.c ---- */

/* Returns the link to a node that has announced its election state and has lately shown that it
 * hears this one; else NULL. */
struct peer_link *election_state_link(const struct mesh *m, unsigned node_id);
/* Returns true if no lease keeps this node from voting. */
bool election_state_is_free(const struct mesh *m);
/* Returns by how much this node's stamps are ahead of its clock, if that was set back; else 0. Its
 * peers may refuse its writes for so long. */
uint64_t election_state_stamps_ahead_ms(const struct mesh *m);
/* Returns true if this node's data and health allow it to campaign. */
bool election_state_is_healthy(const struct mesh *m);
/* Returns true if, in addition, its stamps are not ahead of its clock. */
bool election_state_can_lead(const struct mesh *m);

void election_state_send(struct mesh *m, struct peer_link *l);
void election_state_on_message(struct mesh *m, struct peer_link *l, struct wire *in);
void election_state_on_base(struct mesh *m, struct peer_link *l, struct wire *in);

/* Returns true if this node could not confirm a write now, or has lagged for seconds. */
bool election_state_is_behind(const struct mesh *m);

/* ---- source.c ---- */

/* This node makes the cuts of the term from now on. No round may be running. */
void source_lead(struct mesh *m, uint64_t term);
/* It takes them from the peer, or with NULL from nobody. */
void source_follow(struct mesh *m, struct peer_link *l, uint64_t term);

/* ---- suspension.c ---- */

/* Before the election states of a step are sent. */
void suspension_step(struct mesh *m);

/* ---- vote_state.c ---- */

/* The vote state that this node acts on. It may be ahead of consensus.saved. */
static inline const struct vote_state *vote_state_of(const struct mesh *m)
{
	return &m->members.table.vote_state;
}

void vote_state_open(struct mesh *m, const struct mesh_config *config);
/* Returns the vote state for a change, which the driver then saves. */
struct vote_state *vote_state_change(struct mesh *m);
/* Returns true if the term and the vote are on disk. */
bool vote_state_is_promised(const struct mesh *m);
/* Returns the recovery state that this node may announce. */
enum recovery_state vote_state_recovery(const struct mesh *m);
/* Takes the node's vote away until it has caught up, because a shard gives up its files. */
void vote_state_note_loss(struct mesh *m);
/* Notices what the driver has saved. */
void vote_state_note_saved(struct mesh *m);
/* Marks this node as recovering if it has lost state, and as recovered once it has caught up. */
void vote_state_review(struct mesh *m);

/* ---- voters.c ---- */

/* Takes a peer's voters if they are newer. Returns true if it has. */
bool voters_adopt(struct mesh *m, const struct voters *theirs);
/* This node has won the election; `needed_all`: a majority that remembers was lacking. */
void voters_take_over(struct mesh *m, bool needed_all);
/* On the primary: adds or removes a voter, if one is due and the last change is complete. */
void voters_step(struct mesh *m);
void voters_add(struct voters *v, unsigned node_id);

#endif
