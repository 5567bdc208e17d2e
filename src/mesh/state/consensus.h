/* The state of strong mode (docs/internals/CONSENSUS.md, ADR 97, tests/model/consensus.pml).
 *
 * The protocol is Raft, and its log is the primary's cuts. sync/causal/ makes and merges them
 * (struct cut_log). consensus/ decides who makes them and when they are committed, and tells
 * primary/, which routes the clients and hands over as with `writers = primary`.
 *
 *   REPLICA ──a majority would vote──▶ CANDIDATE ──it has──▶ ELECTED ──first cut──▶ PRIMARY
 */
#ifndef BULKHEAD_MESH_STATE_CONSENSUS_H
#define BULKHEAD_MESH_STATE_CONSENSUS_H

#include "bulkhead/mesh/mesh.h"

enum {
	/* A replica votes for nobody for so long after a heartbeat, by default. The primary relies
	 * on it for less, so that the clocks' rates may differ by a fifth. */
	GRANT_US = 1500 * 1000,
	GRANT_TRUSTED_US = 1200 * 1000,
	CUT_QUEUE_MAX = 8,
};

#define OWN_DATA_ADVICE \
	"this node has data that never belonged to the cluster, and takes no part in it; export " \
	"what is needed, and start it with an empty data directory"

struct peer_link;

enum consensus_role { ROLE_REPLICA, ROLE_CANDIDATE, ROLE_ELECTED, ROLE_PRIMARY };

/* What one node has seen another commit itself to. */
struct witness {
	uint64_t term;
	struct cut_id cut;
};

/* What a node announces in PEER_ELECTION_STATE. It promises nothing that is not saved. */
struct election_state {
	enum consensus_role role; /* never ROLE_ELECTED */
	uint64_t term;
	unsigned vote;
	enum recovery_state recovery;
	bool is_free; /* no lease keeps it from voting */
	bool can_lead;
	bool is_behind; /* it cannot confirm writes now */
	bool is_stopping;
	bool needs_receiver; /* a primary whose commands may depend on the receiver */
	bool is_unanimous;   /* a primary that all voters elected */
	struct cut_id cut;   /* its latest, if it is free */
	unsigned successor;  /* to which it has just handed over, or 0 */
	enum primary_reason reason;
	uint64_t members_digest; /* until the cluster is founded */
	struct voters voters;
	struct witness witness; /* of the receiver, as of the start of the link */
};

struct link_consensus {
	bool has_arrived;
	struct election_state election;
	struct witness witness;
	struct buf sent; /* the last PEER_ELECTION_STATE */
	uint64_t version;

	/* This node is the primary. */
	uint64_t led_term; /* of the PEER_BASE that was sent */
	uint64_t accepted; /* the index that the peer holds */
	uint64_t sent_commit, sent_stamp;

	/* The peer is. */
	bool has_base;
	struct buf base;
	uint64_t stamp, committed; /* of its last heartbeat */
	uint64_t granted_stamp, sent_accepted;
	uint64_t echoed_stamp;           /* `granted_stamp`, backdated if the grant is short */
	uint64_t fresh_ask, fresh_index; /* vote_state.c: a cut made for this node, and its index */
};

struct peer_consensus {
	struct witness witness;
	uint64_t granted_us; /* the heartbeat of this node for which it last granted a lease */
};

/* Cuts that wait for something, each with a number per shard. When it is full, a new cut takes the
 * place of the last one. */
struct cut_queue {
	unsigned first, count;
	struct queued_cut {
		uint64_t index, mark[BH_SHARDS_MAX];
	} cut[CUT_QUEUE_MAX];
};

/* The partitions that may hold uncommitted writes, on their way to being replaced. */
struct replacement {
	bool is_planned;      /* for the term of the log */
	bool is_refused;      /* the data never belonged to the cluster */
	struct partset due;   /* a copy has to be fetched */
	struct partset filed; /* it is in the redo file's next segment */
};

struct cut_log {
	/* As of the last round. */
	bool is_known;
	struct cut_id cut;
	uint64_t led; /* its `leads` */

	/* Indexes are of this term, and 0 stands for none. */
	uint64_t term;
	bool is_leading;
	struct peer_link *source; /* of the primary that this node follows */
	uint64_t made, reached;   /* by this primary; of the source's cuts */
	uint64_t held, durable, committed;
	uint64_t fence_index; /* the first cut since the workers stopped writing */
	struct cut_queue unsynced, uncommitted; /* with LSNs; with backlog positions */

	uint64_t leads; /* for the next round */
	bool wants_cut;
	struct cut_id round_cut;
	uint64_t round_leads;
	struct buf base; /* the fields of PEER_BASE */

	struct replacement replacement;
	bool is_torn;      /* the shards are at no one cut, and the gate has yet to close */
	bool accepts_torn; /* by `cluster recover` */
};

struct consensus {
	struct vote_state saved;     /* the one in the member table may be ahead */
	uint64_t vote_state_version; /* of the table, while a change is being saved; else 0 */
	bool has_saved;  /* until then, even the table that was loaded may not be on disk */
	bool was_ending; /* the floor for the next start has been set */
	struct cut_id acknowledged;
	struct witness witness; /* the most that peers remember of this node */
	uint64_t voted_term;    /* by this process */

	enum consensus_role role;
	bool is_unanimous;
	bool is_due;      /* something has changed since the last step */
	uint64_t version; /* grows when the election state may have changed */

	uint64_t electable_us; /* since when a majority would vote for this node, or 0 */
	uint64_t campaign_us;  /* it begins none before this */
	unsigned campaigns;    /* since there last was a primary */

	unsigned holder; /* of the lease that this node has granted; 0: not known */
	uint64_t holder_term, granted_until_us;
	uint64_t stamp;     /* of the primary's heartbeats; 0: it asks for no lease */
	uint64_t leased_us; /* when the primary last had a lease, or was elected */

	/* Between a primary that has stepped down and the next one, clients wait. */
	unsigned successor;
	enum primary_reason reason;
	uint64_t interval_until_us;
	bool is_interim; /* elected despite replica-priority 0, only to pass its cut on */

	enum { SUSPENSION_NONE, SUSPENSION_DRAINING, SUSPENSION_DRAINED } suspension;

	uint64_t voters_index; /* a cut that was made under the present voters */
	uint64_t committed_us; /* when the committed index last grew */
	uint64_t settled_us;   /* likewise, or when no cut last waited for that */
	struct mesh_commit commit;
	struct cut_log log;
};

static inline bool voters_have(const struct voters *v, unsigned node_id)
{
	for (unsigned i = 0; i < v->count; i++) {
		if (v->id[i] == node_id)
			return true;
	}
	return false;
}

static inline bool voters_precede(const struct voters *a, const struct voters *b)
{
	return a->term != b->term ? a->term < b->term : a->version < b->version;
}

static inline unsigned voters_majority(const struct voters *v)
{
	return (unsigned)v->count / 2 + 1;
}

#endif
