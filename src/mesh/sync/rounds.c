/* Runs the rounds of crdt/round.h, one at a time.
 *
 *   IDLE → RUNNING → IDLE               every participant has answered
 *          RUNNING → ABANDONED → IDLE   one has declined or lost its socket
 *
 * An abandoned round may still be decided, so the next one waits until no worker has it in its
 * socket or left to apply. A new mesh starts in that state, for its predecessor's last round.
 *
 * Invariant: a running round awaits the answer of at least one shard.
 */
#include "sync/sync.h"

#include "bulkhead/base/panic.h"
#include "transport/transport.h"

void rounds_begin(struct round *r, uint64_t shards, uint64_t now_us)
{
	BH_ASSERT(r->stage == ROUND_IDLE && shards != 0);
	r->stage = ROUND_RUNNING;
	r->number++;
	r->begun_us = now_us;
	r->unanswered = shards;
	r->items = 0;
}

struct buf *rounds_open_message(const struct round *r, struct worker_channel *channel,
				struct round_head head)
{
	BH_ASSERT(r->unanswered >> channel->shard & 1);
	head.number = r->number;
	buf_clear(&channel->chunk);
	round_put_head(&channel->chunk, &head);
	return &channel->chunk;
}

void rounds_send_message(struct worker_channel *channel)
{
	channel_put(channel, WORKER_ROUND, slice_of_buf(&channel->chunk));
	buf_trim(&channel->chunk, OUTPUT_BYTES_MAX);
}

bool rounds_note_answer(struct round *r, unsigned shard, uint64_t number)
{
	if (r->stage != ROUND_RUNNING || number != r->number)
		return false;
	r->unanswered &= ~(1ull << shard);
	if (r->unanswered == 0)
		r->stage = ROUND_IDLE;
	return true;
}

void rounds_abandon(struct round *r, uint64_t now_us)
{
	r->stage = ROUND_ABANDONED;
	r->since_us = now_us + 1;
}

/* A worker that applies the round after its last poll has writes that gossip does not know of. */
bool rounds_settle(struct mesh *m)
{
	struct round *r = &m->round;
	bool is_decided = true, is_applied = true, is_alone = false;
	if (r->stage != ROUND_ABANDONED || !channels_have_answered(m, r->since_us))
		return false;
	for (unsigned i = 0; i < m->self.shards; i++) {
		const struct shardpage *page = m->channel[i].page;
		const uint64_t staged = load_acquire(&page->round.staged);
		const bool is_in_round = shardpage_is_in_round(page);
		is_decided &= staged == load_acquire(&m->channel[0].page->round.staged);
		is_applied &= !is_in_round;
		is_alone |= is_in_round && load_acquire(&page->round.is_alone);
		r->number = num_max(r->number, staged);
	}
	wake_in(m, BATCH_US);
	if ((is_decided || is_alone) && !is_applied) {
		r->since_us = m->now.mono_us + 1;
		return false;
	}
	r->stage = ROUND_IDLE;
	return true;
}
