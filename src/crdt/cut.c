/* Invariant: every shard logs every decided round exactly once, so all give it the same key. */
#include "crdt-local.h"

#include "bulkhead/base/fault.h"
#include "bulkhead/crdt/round.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/gate.h"
#include "copy/copy.h"
#include "merge/merge.h"

static const struct cluster_member *member_of(const struct replica *r)
{
	return &r->sh->arena->root->member;
}

static void set_cut(struct replica *r, struct cut_id cut, bool is_partial)
{
	tx_begin(r->sh);
	mut_cut(r->sh, cut, is_partial);
	tx_commit(r->sh);
}

void cut_start(struct replica *r)
{
	const struct cluster_member *member = member_of(r);
	struct shardpage *page = r->sh->page;
	if (!r->config.is_strong) {
		page->leads = 0;
		const bool is_partial = gate_has(page, GATE_MERGING);
		if (member->cut.term != 0 || member->is_partial != is_partial)
			set_cut(r, (struct cut_id){ 0 }, is_partial);
	} else if (r->config.has_lost_writes && (member->cut.term != 0 || page->cut.term != 0)) {
		/* Gossip may have staged a round already, which must not make the shard whole. */
		page->gate.recoveries = page->gate.recoveries + !FAULT_BREAKS("strong.staged");
		set_cut(r, member->cut, true);
	}
	page->cut = member->cut;
	if (member->is_partial && r->config.is_strong)
		gate_set(page, GATE_ROUND, true);
}

/* Raising the base on all shards gives the round a key above those of the transactions before it,
 * and below those after it. */
static void log_round(struct replica *r, const struct cut_round *round, struct cut_id cut,
		      bool is_partial)
{
	struct shard *sh = r->sh;
	struct shardpage *page = sh->page;
	if (r->config.is_strong)
		mut_cut(sh, cut, is_partial);
	tx_touch_quiet(sh, &page->round.logged, sizeof(page->round.logged));
	page->round.logged = page->round.staged;
	if (round->shards == 0)
		return;
	tx_touch_quiet(sh, &page->log.key_base, sizeof(page->log.key_base));
	page->log.key_base++;
	sh->journal.key = round->key;
	sh->journal.shards = round->shards >> sh->index & 1 ? round->shards : 0;
}

static void log_without_items(struct replica *r, const struct cut_round *round)
{
	tx_begin(r->sh);
	log_round(r, round, member_of(r)->cut, true);
	tx_commit(r->sh);
}

static enum refusal merge_item(struct replica *r, unsigned type, struct slice item)
{
	if (type == WORKER_DELTAS)
		return replica_merge_delta(r, item);
	return type == WORKER_STATE_PUT ? receiver_merge_state(r, item)
					: library_set_replace(r, item);
}

static enum refusal merge_items(struct replica *r, struct cut_round *round)
{
	struct merge_ahead ahead = { .has_types = true };
	for (struct wire in = wire_of(round->items); in.left > 0;) {
		merge_look_ahead(&ahead, r, in);
		const unsigned type = wire_u8(&in);
		const struct slice item = wire_bytes(&in);
		if (type == WORKER_PUBLISH)
			continue;
		if (round->progress != NULL)
			round->progress(r->config.host->context);
		round->type = type == WORKER_DELTAS ? WORKER_DELTAS : WORKER_STATE_PUT;
		round->partition = type == WORKER_LIBRARIES ? r->first : item.ptr[0];
		const enum refusal refusal = merge_item(r, type, item);
		if (refusal != REFUSAL_NONE)
			return refusal;
	}
	return REFUSAL_NONE;
}

static enum refusal merge_and_log(struct replica *r, void *arg)
{
	struct cut_round *round = arg;
	const struct shardpage *page = r->sh->page;
	const struct round_words *words = &page->round;
	const uint64_t end = page->replica.end;
	const enum refusal refusal = merge_items(r, round);
	if (refusal != REFUSAL_NONE)
		return refusal;
	if (r->config.is_strong && round->items.len > 0 && page->replica.end == end)
		record_mark(r); /* for the messages too, which follow */
	const bool is_verified = page->gate.recoveries == page->gate.verified ||
				 page->gate.recoveries == words->verifies;
	log_round(r, round, words->cut.term != 0 && is_verified ? words->cut : member_of(r)->cut,
		  words->closes || !is_verified);
	return REFUSAL_NONE;
}

enum refusal cut_apply(struct replica *r, struct cut_round *round)
{
	struct shardpage *page = r->sh->page;
	if (page->round.logged == page->round.staged)
		return REFUSAL_NONE;
	round->type = WORKER_DELTAS;
	round->partition = r->first;
	const enum refusal refusal = replica_transact(r, merge_and_log, round);
	if (refusal == REFUSAL_NONE)
		return REFUSAL_NONE;
	drop_require_verification(r);
	log_without_items(r, round);
	return refusal;
}

bool cut_became_durable(struct replica *r)
{
	if (r->durable_lsn >= r->cut_lsn)
		return false;
	const uint64_t before = r->durable_lsn;
	r->durable_lsn = atomic_load_explicit(&r->sh->page->log.stable, memory_order_acquire);
	return r->durable_lsn != before;
}
