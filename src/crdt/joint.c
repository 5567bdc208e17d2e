/* The votes on a joint round (crdt/round.h, tests/model/joint.pml).
 *
 * There is no coordinator. Each worker prepares its share and votes, and the outcome follows from
 * the votes alone: commit if all are for it. A worker that dies before its vote counts as against,
 * and its successor records that before it serves.
 *
 * Invariant: a shard votes once on a round. The votes stay until every shard has applied it,
 * because gossip stages no other round before.
 */
#include "joint.h"

#include "bulkhead/base/fault.h"
#include "bulkhead/store/tx.h"

enum outcome { OUTCOME_OPEN, OUTCOME_COMMIT, OUTCOME_ABORT };

static uint64_t vote_word(const struct shardpage *page, bool is_for)
{
	return atomic_load(&page->round.staged) << 1 | is_for;
}

static bool has_voted(const struct shardpage *page, bool is_for)
{
	return atomic_load(&page->round.vote) == vote_word(page, is_for);
}

bool joint_is_staged(const struct shardpage *page)
{
	return shardpage_is_in_round(page) && page->round.joint == atomic_load(&page->round.staged);
}

bool joint_awaits_vote(const struct shardpage *page)
{
	return joint_is_staged(page) && !has_voted(page, true) && !has_voted(page, false);
}

void joint_veto(struct shardpage *page)
{
	if (joint_awaits_vote(page))
		atomic_store(&page->round.vote, vote_word(page, false));
}

/* The death is read first: a worker may vote and then die. */
static enum outcome find_outcome(const struct round_host *host)
{
	enum outcome outcome = OUTCOME_COMMIT;
	for (unsigned i = 0; i < BH_SHARDS_MAX && host->pages[i] != NULL; i++) {
		const bool is_dead = host->is_dead(host->pages[i]);
		if (has_voted(host->pages[i], true))
			continue;
		if (is_dead || has_voted(host->pages[i], false))
			return OUTCOME_ABORT;
		outcome = OUTCOME_OPEN;
	}
	return outcome;
}

static bool has_outcome(const void *host)
{
	return find_outcome(host) != OUTCOME_OPEN;
}

static bool await_commit(const struct round_host *host)
{
	host->await(host->context, has_outcome, host);
	return find_outcome(host) == OUTCOME_COMMIT;
}

bool joint_vote(struct shard *sh, const struct round_host *host, bool is_prepared)
{
	if (!is_prepared) {
		joint_veto(sh->page);
	} else {
		FAULT_POINT("joint.prepared");
		atomic_store(&sh->page->round.vote, vote_word(sh->page, true));
		FAULT_POINT("joint.voted");
	}
	return await_commit(host) && is_prepared;
}

bool round_recover(struct shard *sh, const struct round_host *host)
{
	struct shardpage *page = sh->page;
	joint_veto(page);
	/* After the commit, the open transaction may be another one. */
	return joint_is_staged(page) && has_voted(page, true) &&
	       tx_word_before(page, &page->round.logged) != page->round.logged &&
	       await_commit(host);
}
