/* Rounds: how the shards of a node act together (tests/model/round.pml). In causal and strong mode
 * they merge only so. In eventual mode the replica of a primary does.
 *
 * Gossip sends every worker a WORKER_ROUND with its share of the peers' writes. The worker stages
 * it in the shardpage and goes on serving clients. Once all shards have staged it, the round is
 * decided, and takes one place in the node's serial order: after the cross-shard transactions up to
 * its key, and before every request that arrives later. There each worker merges its share and
 * reports its vectors. So clients see all of a round or none, and the vectors are a cut.
 *
 * In eventual mode, a round that writes to one shard goes to that shard *alone*.
 *
 * A worker stores `staged`, issues a full fence, and only then reads the highest sequence number in
 * use as its `bound`. The round's key is the highest bound. So a transaction that any worker ran
 * while it found the round undecided is below the key.
 */
#ifndef BULKHEAD_CRDT_ROUND_H
#define BULKHEAD_CRDT_ROUND_H

#include "bulkhead/crdt/wire.h"
#include "bulkhead/ipc/shardpage.h"

struct replica;

static inline void wire_put_cut_id(struct buf *out, struct cut_id cut)
{
	wire_put_u64(out, cut.term);
	wire_put_u64(out, cut.index);
}

static inline struct cut_id wire_cut_id(struct wire *in)
{
	const uint64_t term = wire_u64(in);
	return (struct cut_id){ term, wire_u64(in) };
}

/* The fields of WORKER_ROUND that precede its items. */
struct round_head {
	uint64_t number, verifies;
	bool closes, is_alone;
	struct cut_id cut;
	uint64_t leads;
};

static inline void round_put_head(struct buf *out, const struct round_head *head)
{
	wire_put_u64(out, head->number);
	wire_put_u64(out, head->verifies);
	wire_put_u8(out, head->closes | head->is_alone << 1);
	wire_put_cut_id(out, head->cut);
	wire_put_u64(out, head->leads);
}

/* The node around a replica. It must outlive the replica. */
struct round_host {
	const struct shardpage *pages[BH_SHARDS_MAX];
	/* Returns a number that no cross-shard transaction's sequence number exceeds. */
	uint64_t (*bound)(void *context);
	void *context;
};

enum round_state {
	ROUND_UNDECIDED, /* or there is none: requests that have arrived may run */
	ROUND_DECIDING,  /* another worker is between its two stores: no request may run */
	ROUND_DECIDED,   /* only the transactions up to *ret_key may run, and what precedes them */
};

/* Call it after a request has arrived and before it runs. */
enum round_state round_check(const struct replica *r, uint64_t *ret_key);
/* Finishes a decided round, at its point. Appends the answers for gossip. `progress` is called
 * before each merge, and may be NULL. */
void round_apply(struct replica *r, struct buf *out, void (*progress)(void *context));

#endif
