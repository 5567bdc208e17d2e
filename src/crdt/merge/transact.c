/* Runs a merge or a piece of background work as one transaction.
 *
 * Invariant: a refusal rolls everything back, and only committed conflicts are published.
 */
#include "merge/merge.h"

#include "cell/cell-local.h"

struct transaction {
	struct replica *r;
	enum refusal (*fn)(struct replica *r, void *arg);
	void *arg;
	bool is_nested;
	enum refusal refusal;
};

static void run(void *arg)
{
	struct transaction *t = arg;
	struct shard *sh = t->r->sh;
	const uint64_t own_end = sh->page->replica.own_end;
	t->refusal = t->fn(t->r, t->arg);
	sh->tx.fixed_stamp = 0;
	if (replica_is_read_only(t->r) &&
	    (sh->recording.ops.len > 0 || sh->page->replica.own_end != own_end))
		t->refusal = REFUSAL_OVERLAP;
	if (t->refusal == REFUSAL_NONE && !t->is_nested)
		tx_commit(sh);
}

static enum refusal attempt(struct transaction *t)
{
	switch (tx_try(t->r->sh, run, t)) {
	case TX_SHORT_OF_NOTHING:
		return t->refusal;
	case TX_SHORT_OF_ARENA:
		return REFUSAL_MEMORY;
	case TX_SHORT_OF_LOG:
		return REFUSAL_DISK;
	default:
		return REFUSAL_TOO_LARGE;
	}
}

enum refusal replica_transact(struct replica *r, enum refusal (*fn)(struct replica *r, void *arg),
			      void *arg)
{
	struct transaction t = { r, fn, arg, r->sh->tx.is_open, REFUSAL_NONE };
	uint64_t lost_bytes = r->sh->tx.lost_bytes;
	if (!t.is_nested) {
		tx_begin(r->sh);
		r->merged_bytes = 0;
	}
	const enum refusal refusal = attempt(&t);
	if (!t.is_nested) {
		if (refusal != REFUSAL_NONE)
			tx_rollback(r->sh);
		conflicts_publish(r, refusal == REFUSAL_NONE);
	}
	replica_release(r, 0);
	r->sh->tx.lost_bytes = lost_bytes; /* what looked lost were the buffers */
	return refusal;
}
