/* The worker's side of a round. All that it needs is in the shardpage, so a successor continues it:
 * merging twice does nothing, and a message is passed over before it is published.
 *
 * Invariant: `applied` never exceeds `staged`, and neither decreases. A staged message is published
 * at most once, even if the worker dies during the round.
 */
#include "bulkhead/base/atomic.h"
#include "bulkhead/base/fault.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/crdt/round.h"
#include "bulkhead/store/arena.h"
#include "bulkhead/store/gate.h"
#include "copy/copy.h"
#include "crdt-local.h"
#include "merge/merge.h"
#include "object/stamps.h"
#include "round-local.h"

static uint8_t *staging_area(const struct replica *r)
{
	return (uint8_t *)r->sh->page + SHARDPAGE_STAGING_OFFSET;
}

static void publish_bound(const struct replica *r)
{
	struct round_words *words = &r->sh->page->round;
	atomic_thread_fence(memory_order_seq_cst);
	store_release(&words->bound, r->config.host->bound(r->config.host->context));
	store_release(&words->bounded, load_acquire(&words->staged));
}

void round_start(struct replica *r, bool is_new_epoch)
{
	struct shardpage *page = r->sh->page;
	/* A round of another mode could close the gate for good. */
	if (r->config.host == NULL || (page->round.is_in_use && !r->config.has_gate))
		store_release(&page->round.applied, load_acquire(&page->round.staged));
	if (page->round.is_in_use && !r->config.has_gate)
		gate_set(page, GATE_ROUND, false);
	if ((is_new_epoch || !page->round.is_in_use) && !r->config.is_strong &&
	    !FAULT_BREAKS("causal.recovery"))
		drop_require_verification(r);
	page->round.is_in_use = r->config.has_gate;
	if (r->config.host != NULL &&
	    load_acquire(&page->round.bounded) != load_acquire(&page->round.staged))
		publish_bound(r);
}

enum round_state round_check(const struct replica *r, uint64_t *ret_key)
{
	if (!shardpage_is_in_round(r->sh->page))
		return ROUND_UNDECIDED;
	const struct shardpage *const *pages = r->config.host->pages;
	uint64_t number = load_acquire(&r->sh->page->round.staged), key = 0;
	const bool is_alone = load_acquire(&r->sh->page->round.is_alone);
	const unsigned first = is_alone ? r->sh->index : 0;
	const unsigned end = is_alone ? first + 1 : r->config.shards;
	atomic_thread_fence(memory_order_seq_cst);
	for (unsigned i = first; i < end; i++) {
		if (load_acquire(&pages[i]->round.staged) != number && !FAULT_BREAKS("causal.vote"))
			return ROUND_UNDECIDED;
	}
	for (unsigned i = first; i < end; i++) {
		if (load_acquire(&pages[i]->round.bounded) != load_acquire(&pages[i]->round.staged))
			return ROUND_DECIDING;
		uint64_t bound = load_acquire(&pages[i]->round.bound);
		key = bound > key ? bound : key;
	}
	*ret_key = key;
	return ROUND_DECIDED;
}

/* ---- staging ---- */

/* Returns true for the stub of a delta that the partition lacks. */
static bool is_new_stub(const struct replica *r, unsigned type, struct slice item,
			struct delta *ret)
{
	return type == WORKER_DELTAS && delta_decode(item, ret) && ret->form == DELTA_STUB &&
	       !vector_covers(replicated_vector(r->sh, ret->partition), ret->span.last);
}

/* Returns why an item cannot be merged now, as far as that is known without trying. */
static enum refusal foresee(const struct replica *r, unsigned type, struct slice item)
{
	struct wire in = wire_of(item);
	struct vector v;
	(void)wire_u8(&in);
	v.count = 1;
	if (type == WORKER_DELTAS)
		v.span[0].last = wire_u64(&in);
	else
		(void)wire_vector(&in, &v);
	for (uint64_t i = 0; i < v.count; i++) {
		if (replica_is_stamp_early(r, v.span[i].last) &&
		    !vector_covers(replicated_vector(r->sh, item.ptr[0]), v.span[i].last))
			return REFUSAL_CLOCK;
	}
	struct delta stub;
	return is_new_stub(r, type, item, &stub) ? assembly_find(r, &stub, &item) : REFUSAL_NONE;
}

/* Returns false, with a WORKER_REFUSED in `out` unless the items are malformed. */
static bool vote(const struct replica *r, struct wire *items, enum refusal pressure,
		 struct buf *out)
{
	while (items->left > 0) {
		unsigned type = wire_u8(items);
		struct slice item = wire_bytes(items);
		if (type == WORKER_LIBRARIES && r->config.is_strong && item.len > 0)
			continue;
		bool is_merge = type == WORKER_DELTAS || type == WORKER_STATE_PUT;
		if (!wire_require(items, (is_merge || type == WORKER_PUBLISH) && item.len > 0 &&
						 replica_owns(r, item.ptr[0])))
			return false;
		if (!is_merge)
			continue;
		enum refusal refusal =
			type == WORKER_STATE_PUT ? receiver_foresee(r, item, pressure) : pressure;
		if (refusal == REFUSAL_NONE)
			refusal = foresee(r, type, item);
		if (refusal != REFUSAL_NONE) {
			serve_put_refusal(r, type, item.ptr[0], refusal, out);
			return false;
		}
	}
	return true;
}

/* Copies the items to the staging area, and returns their bytes. Deltas replace their stubs while
 * there is room, so that a successor can merge them too. */
static uint64_t copy_items(struct replica *r, struct slice items)
{
	uint8_t *to = staging_area(r);
	uint64_t spare = SHARDPAGE_STAGING_BYTES - items.len;
	struct wire in = wire_of(items);
	while (in.left > 0 && r->assemblies.len > 0) {
		const unsigned type = *to++ = (uint8_t)wire_u8(&in);
		struct slice item = wire_bytes(&in);
		struct delta stub;
		const bool is_replaced = is_new_stub(r, type, item, &stub) &&
					 stub.length <= spare &&
					 assembly_find(r, &stub, &item) == REFUSAL_NONE;
		to += varint_encode(to, item.len);
		to = mempcpy(to, item.ptr, item.len);
		if (is_replaced) {
			spare -= item.len;
			assembly_drop(r, &stub);
		}
	}
	memcpy(to, in.at, in.left);
	return (uint64_t)(to - staging_area(r)) + in.left;
}

void round_stage(struct replica *r, struct wire *in, enum refusal pressure, struct buf *out)
{
	struct round_words *words = &r->sh->page->round;
	uint64_t number = wire_u64(in), verifies = wire_u64(in);
	const unsigned flags = wire_u8(in);
	const struct cut_id cut = wire_cut_id(in);
	const uint64_t leads = wire_u64(in);
	const struct slice items = { in->at, in->left };
	if (!wire_require(in, r->config.host != NULL && number > load_acquire(&words->staged) &&
				      items.len <= SHARDPAGE_STAGING_BYTES))
		return;
	if (!vote(r, in, pressure, out)) {
		const size_t begin = worker_message_begin(out, WORKER_ROUND_DECLINED);
		wire_put_u64(out, number);
		wire_end_section(out, begin);
		return;
	}
	/* A round that this one replaces is never decided. */
	words->bytes = copy_items(r, items);
	words->published = 0;
	words->verifies = verifies;
	words->closes = flags & 1;
	store_release(&words->is_alone, flags >> 1);
	words->cut = cut;
	words->leads = leads;
	if (!r->config.has_gate)
		words->loggable = number;
	r->is_cut_due = true;
	store_release(&words->staged, number);
	publish_bound(r);
}

/* ---- the point ---- */

/* Publishes the messages. Unless the writes have been dealt with, it merges them one by one. */
static void merge_items(struct replica *r, bool is_merged, struct buf *out,
			void (*progress)(void *context))
{
	bool is_skipped[BH_PARTITIONS] = { 0 };
	struct round_words *words = &r->sh->page->round;
	struct wire in = wire_of((struct slice){ staging_area(r), words->bytes });
	struct merge_ahead ahead = { .has_types = true };
	while (in.left > 0) {
		if (!is_merged)
			merge_look_ahead(&ahead, r, in);
		unsigned type = wire_u8(&in);
		struct slice item = wire_bytes(&in);
		if (progress != NULL)
			progress(r->config.host->context);
		if (type == WORKER_PUBLISH && words->bytes - in.left > words->published) {
			words->published = words->bytes - in.left;
			serve_publish_message(r, wire_of(item));
		}
		if (type == WORKER_PUBLISH || is_merged || is_skipped[item.ptr[0]])
			continue;
		enum refusal refusal = type == WORKER_DELTAS ? replica_merge_delta(r, item)
							     : receiver_merge_state(r, item);
		if (refusal == REFUSAL_NONE)
			continue;
		is_skipped[item.ptr[0]] = true;
		drop_require_verification(r);
		if (r->is_cut_due)
			serve_put_refusal(r, type, item.ptr[0], refusal, out);
	}
}

static void apply_cut(struct replica *r, struct buf *out, void (*progress)(void *context))
{
	struct shardpage *page = r->sh->page;
	struct cut_round round = { .items = { staging_area(r), page->round.bytes },
				   .shards = UINT64_MAX >> (BH_SHARDS_MAX - r->config.shards),
				   .progress = progress };
	(void)round_check(r, &round.key);
	const enum refusal refusal = cut_apply(r, &round);
	page->cut = r->sh->arena->root->member.cut;
	r->cut_lsn = page->log.end;
	if (!r->is_cut_due)
		return;
	serve_put_refusal(r, round.type, round.partition, refusal, out);
	library_set_report(r, out);
}

/* Returns the shards that have items, if they are several and all shards may log the round. */
static uint64_t find_participants(const struct replica *r)
{
	uint64_t shards = 0;
	for (unsigned i = 0; i < r->config.shards; i++) {
		const struct round_words *words = &r->config.host->pages[i]->round;
		if (words->loggable != load_acquire(&r->sh->page->round.staged))
			return 0;
		shards |= (uint64_t)(words->bytes > 0) << i;
	}
	return (shards & (shards - 1)) != 0 ? shards : 0;
}

/* Eventual mode: merges the items in one transaction, or returns false without trying. If it fails
 * where other shards may not, it closes the gate until the next round. */
static bool apply_parts(struct replica *r, struct buf *out, void (*progress)(void *context))
{
	struct shardpage *page = r->sh->page;
	struct cut_round round = { .items = { staging_area(r), page->round.bytes },
				   .shards = find_participants(r),
				   .progress = progress };
	if (page->round.loggable != load_acquire(&page->round.staged) ||
	    page->round.logged == load_acquire(&page->round.staged))
		return false;
	(void)round_check(r, &round.key);
	const enum refusal refusal = cut_apply(r, &round);
	page->round.closes = refusal != REFUSAL_NONE && round.shards != 0;
	if (r->is_cut_due)
		serve_put_refusal(r, round.type, round.partition, refusal, out);
	return true;
}

void round_apply(struct replica *r, struct buf *out, void (*progress)(void *context))
{
	struct shardpage *page = r->sh->page;
	struct round_words *words = &page->round;
	if (r->config.is_strong)
		apply_cut(r, out, progress);
	merge_items(r, r->config.is_strong || apply_parts(r, out, progress), out, progress);
	page->leads = words->leads;
	gate_set(page, GATE_ROUND, words->closes);
	if (words->verifies > load_acquire(&page->gate.verified))
		store_release(&page->gate.verified, words->verifies);
	backlog_publish(r->sh);
	store_release(&words->applied, load_acquire(&words->staged));
	if (!r->is_cut_due)
		return;
	r->is_cut_due = false;
	size_t begin = worker_message_begin(out, WORKER_CUT);
	wire_put_u64(out, load_acquire(&words->staged));
	wire_put_u64(out, page->replica.end);
	wire_put_cut_id(out, page->cut);
	wire_put_u64(out, page->log.end);
	serve_put_vectors(r, out);
	wire_end_section(out, begin);
}
