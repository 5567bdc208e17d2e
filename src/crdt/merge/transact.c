/* Runs a merge or a piece of background work as one transaction.
 *
 * Invariant: a refusal rolls everything back, and only committed conflicts are published.
 */
#include "merge/transact.h"

#include "cell/conflicts.h"
#include "object/scratch.h"
#include "replica-local.h"

struct transaction {
	struct replica *r;
	enum refusal (*fn)(struct replica *r, void *arg);
	void *arg;
	enum refusal refusal;
};

static void run(void *arg)
{
	struct transaction *t = arg;
	t->refusal = t->fn(t->r, t->arg);
	t->r->sh->tx.fixed_stamp = 0;
	if (t->refusal == REFUSAL_NONE)
		tx_commit(t->r->sh);
}

enum refusal replica_transact(struct replica *r, enum refusal (*fn)(struct replica *r, void *arg),
			      void *arg)
{
	struct transaction t = { r, fn, arg, REFUSAL_NONE };
	uint64_t lost_bytes = r->sh->tx.lost_bytes;
	tx_begin(r->sh);
	enum tx_shortage shortage = tx_try(r->sh, run, &t);
	if (shortage == TX_SHORT_OF_ARENA)
		t.refusal = REFUSAL_MEMORY;
	else if (shortage == TX_SHORT_OF_LOG)
		t.refusal = REFUSAL_DISK;
	else if (shortage != TX_SHORT_OF_NOTHING)
		t.refusal = REFUSAL_TOO_LARGE;
	if (t.refusal != REFUSAL_NONE)
		tx_rollback(r->sh);
	conflicts_publish(r, t.refusal == REFUSAL_NONE);
	replica_release(r, 0);
	r->sh->tx.lost_bytes = lost_bytes; /* what looked lost were the buffers */
	return t.refusal;
}
