/* A replica's lifetime, transactions and scratch memory. */
#include "bulkhead/base/mem.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/crdt/backlog.h"
#include "bulkhead/store/arena.h"
#include "audit-local.h"
#include "conflicts.h"
#include "record.h"
#include "replica-local.h"

/* How far the shard's stamps are ahead of the clock because it was set back, or 0. */
static uint64_t set_back_ms(const struct shard *sh)
{
	uint64_t stamp_ms = tx_stamp_ms(sh->page->hlc);
	return stamp_ms > sh->now_ms + CLOCK_SET_BACK_MS ? stamp_ms - sh->now_ms : 0;
}

/* Members whose clocks were set back together all have stamps ahead, and must keep merging. Twice
 * the lead allows for members that were corrected later than this one. */
bool replica_is_stamp_early(const struct replica *r, uint64_t stamp)
{
	return tx_stamp_ms(stamp) > r->sh->now_ms + 2 * set_back_ms(r->sh) + CLOCK_SKEW_MAX_MS;
}

/* Stamps that were sent and then lost with the WAL's tail are at most the skew limit ahead of the
 * clock, or peers would not have taken them. */
static void begin_epoch(struct replica *r)
{
	struct shard *sh = r->sh;
	struct cluster_member *member = &sh->arena->root->member;
	uint64_t by_clock = sh->now_ms + set_back_ms(sh) + CLOCK_SKEW_MAX_MS,
		 by_data = tx_stamp_ms(sh->page->hlc) + 1;
	backlog_reset(sh, r->config.backlog_bytes);
	tx_begin(sh);
	mut_membership(sh, member->membership | MEMBERSHIP_BEGUN, r->config.node_id);
	member->epoch_start_ms = by_clock > by_data ? by_clock : by_data;
	tx_stamp_seen(sh, tx_stamp_at(member->epoch_start_ms));
	tx_commit(sh);
}

struct replica *replica_create(struct shard *sh, const struct replica_config *config)
{
	const struct cluster_member *member = &sh->arena->root->member;
	struct replica *r = mem_calloc(1, sizeof(*r));
	r->sh = sh;
	r->config = *config;
	r->first = partition_first(sh->index, config->shards);
	r->end = partition_first(sh->index + 1, config->shards);
	sh->actor = (uint16_t)config->node_id;
	bool is_new_epoch = member->epoch_start_ms == 0 || member->node_id != config->node_id;
	round_start(r, is_new_epoch);
	if (is_new_epoch)
		begin_epoch(r);
	else if (sh->page->replica.size != config->backlog_bytes ||
		 sh->page->replica.begin > sh->page->replica.end) /* killed in a reset */
		backlog_reset(sh, config->backlog_bytes);
	replica_set_reclaim(r);
	record_attach(r);
	return r;
}

void replica_destroy(struct replica *r)
{
	if (r == NULL)
		return;
	record_detach(r);
	r->sh->recording.reclaim_ms = 0;
	for (unsigned i = 0; i < r->buffers_count; i++) {
		buf_free(r->buffers[i]);
		mem_free(r->buffers[i]);
	}
	mem_free(r->buffers);
	buf_free(&r->prior.value);
	buf_free(&r->conflicts);
	audit_cancel_all(r);
	mem_free(r);
}

struct span replica_own_span(const struct replica *r, unsigned partition)
{
	const struct vector *v = replicated_vector(r->sh, partition);
	uint64_t epoch_start_ms = replicated_epoch_start_ms(r->sh, partition);
	struct span own = { epoch_start_ms, epoch_start_ms,
			    ~(uint64_t)NODE_ID_MAX | r->config.node_id };
	/* A write must not fail, so in a full vector it continues the last epoch. */
	bool continues = v->count == VECTOR_SPANS_MAX || FAULT_BREAKS("replica.epochs");
	for (uint64_t i = 0; i < v->count; i++) {
		const struct span *s = &v->span[i];
		if (stamp_node(s->last) == r->config.node_id &&
		    (s->epoch_start_ms == epoch_start_ms || continues))
			own.first_ms = s->first_ms;
	}
	return own;
}

void replica_set_reclaim(struct replica *r)
{
	uint64_t now = r->sh->now_ms, hold = r->config.expire_hold_ms;
	uint64_t overdue = now > hold ? now - hold : 1;
	r->sh->recording.reclaim_ms = r->received_ms > overdue ? r->received_ms : overdue;
}

bool replica_holds_ttl(const struct replica *r, uint64_t expire_ms)
{
	return expire_ms > r->sh->recording.reclaim_ms && expire_ms <= r->sh->now_ms;
}

/* ---- transactions ---- */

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

/* ---- scratch memory ---- */

struct buf *replica_buffer(struct replica *r)
{
	if (r->buffers_used == r->buffers_count) {
		r->buffers = mem_realloc(r->buffers, ++r->buffers_count * sizeof(*r->buffers));
		r->buffers[r->buffers_used] = mem_calloc(1, sizeof(struct buf));
	}
	struct buf *b = r->buffers[r->buffers_used++];
	b->len = 0;
	buf_reserve(b, 1);
	return b;
}

unsigned replica_mark(const struct replica *r)
{
	return r->buffers_used;
}

void replica_release(struct replica *r, unsigned mark)
{
	while (r->buffers_used > mark) {
		struct buf *b = r->buffers[--r->buffers_used];
		if (b->cap > SCRATCH_KEEP_BYTES)
			buf_free(b);
	}
}
