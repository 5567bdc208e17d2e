/* Takes a replica from one cut of its primary to a later one in a round (crdt/round.h), so that no
 * reader sees a write without those before it.
 *
 * All that the inbox and repair feed waits here. Once the other parts of its cut have been fed too
 * (parts.c), it all goes into one round. If their source is gone before that, the group is dropped,
 * and the node stays whole.
 *
 *   IDLE → IN_ROUND → IDLE               every worker has answered
 *          IN_ROUND → UNSETTLED → IDLE   one has declined, stalled or lost its socket
 *
 * A node must catch up even if that takes more than can wait, and one shard's trouble must not stop
 * the others for long. The group is then flushed, and writes bypass it for as long as the node is
 * torn. It then neither leads nor shows a part (loose.c), and can roll back (undo.c).
 *
 * Invariant: `bytes` is the size of all items. A write that may be a part reaches a worker in a
 * round with the other parts, or else its link has `has_fed`.
 */
#include "sync/whole/group.h"

#include "bulkhead/crdt/round.h"
#include "sync/whole/loose.h"
#include "sync/whole/parts.h"
#include "transport/channel.h"

enum { PROMPT_US = 250 * 1000 }; /* a peer that has been silent for longer may have failed */

static uint64_t limit_bytes(const struct mesh *m)
{
	return memory_share(m, POOL_CAUSAL_PENDING);
}

bool group_is_idle(const struct mesh *m)
{
	return !parts_apply(m) || (m->group.stage == GROUP_IDLE && m->group.bytes == 0);
}

bool group_has_leftovers(const struct mesh *m)
{
	return m->group.leftover_rounds > 0;
}

void group_free(struct mesh *m)
{
	for (unsigned i = 0; i < m->self.shards; i++)
		buf_free(&m->group.items[i]);
	parts_free(m);
}

/* ---- deferring ---- */

static struct partset only(unsigned p)
{
	struct partset set = { 0 };
	partset_add(&set, p);
	return set;
}

/* Returns true if anything for that partition has to wait behind the items. */
static bool follows_items(const struct mesh *m, unsigned p)
{
	const struct group *g = &m->group;
	if (g->is_split)
		return g->items[m->partition[p].channel->shard].len > 0;
	return g->bytes > 0 || g->stage == GROUP_IN_ROUND;
}

/* Feeding stops while the items only wait for the workers. Those that wait for other parts must
 * not hold these up. */
static void limit_feeding(struct mesh *m, struct worker_channel *channel)
{
	const struct group *g = &m->group;
	const bool is_full = (g->stage != GROUP_IDLE || g->awaits_permit) &&
			     g->items[channel->shard].len >= WINDOW_BYTES;
	if (!is_full && channel->deferred_bytes != 0)
		wake_in(m, 0);
	channel->deferred_bytes = is_full ? WINDOW_BYTES : 0;
}

static void append(struct mesh *m, enum worker_message type, struct slice item)
{
	struct group *g = &m->group;
	struct worker_channel *channel = m->partition[item.ptr[0]].channel;
	struct buf *items = &g->items[channel->shard];
	const size_t before = items->len;
	wire_put_u8(items, type);
	wire_put_bytes(items, item);
	g->bytes += items->len - before;
	if (type != WORKER_PUBLISH)
		partset_add(&g->partitions, item.ptr[0]);
	if (g->waiting_us == 0)
		g->waiting_us = m->now.mono_us;
	limit_feeding(m, channel);
}

static bool defer(struct mesh *m, struct peer_link *l, enum worker_message type, struct slice item,
		  bool may_be_part)
{
	const struct group *g = &m->group;
	const bool has_parts = parts_apply(m);
	m->parts.is_complete &= has_parts;
	may_be_part &= has_parts;
	const struct partset partition = only(item.ptr[0]);
	const bool follows = follows_items(m, item.ptr[0]);
	const bool waits =
		follows || (may_be_part && !(g->is_bypassed && loose_permits(m, &partition)));
	l->parts.has_deferred |= may_be_part && waits;
	l->parts.has_fed |= may_be_part && !waits;
	if (waits)
		append(m, type, item);
	if (waits && may_be_part)
		partset_join(&m->group.suspects, &partition);
	else if (may_be_part)
		loose_note(m, &partition);
	return waits;
}

bool group_defer_delta(struct mesh *m, struct peer_link *l, const struct delta *delta,
		       struct slice bytes)
{
	return defer(m, l, WORKER_DELTAS, bytes, parts_may_include(l, delta));
}

void group_expect_bypass(struct peer_link *l)
{
	parts_note_disorder(l);
}

/* With the peer's answer first, a node that lacks no part never has to close a partition. */
bool group_permits_bypass(struct mesh *m, const struct peer_link *l, unsigned p, uint64_t since_us)
{
	const struct partset partition = only(p);
	if (!parts_apply(m) || !partset_is_empty(&m->primary.writable))
		return true;
	wake_in(m, BATCH_US);
	const bool may_wait = !l->parts.has_fed && elapsed_us(m, since_us) < STALL_US;
	if (may_wait && !parts_are_named(l))
		return false;
	if (parts_are_confined(m, l, p) && !undo_is_open(m))
		return m->group.bytes == 0 || !may_wait;
	return !l->parts.may_undo && loose_permits(m, &partition);
}

void group_note_bypass(struct mesh *m, struct peer_link *l, unsigned p)
{
	const bool has_parts = parts_apply(m);
	const struct partset partition = only(p);
	if (has_parts)
		loose_note(m, &partition);
	m->parts.is_complete &= has_parts;
	l->parts.has_fed |= has_parts;
	m->group.must_flush |= m->group.bytes > 0;
}

/* A mergeable copy or a diff is for the partition as the worker has it. */
bool group_can_hold(const struct mesh *m, struct slice state)
{
	struct wire in = wire_of(state);
	struct vector v;
	(void)wire_u8(&in);
	if (!state_is_reference(state))
		return state.len <= limit_bytes(m);
	return wire_vector(&in, &v) && vector_is_plain(&v);
}

bool group_defer_state(struct mesh *m, struct peer_link *l, struct slice state)
{
	const bool is_reference = state_is_reference(state);
	if (!is_reference)
		parts_note_disorder(l);
	if (group_can_hold(m, state))
		return defer(m, l, WORKER_STATE_PUT, state, true);
	if (!is_reference && parts_apply(m))
		m->undo.failure = "a state was too large to wait";
	group_note_bypass(m, l, state.ptr[0]);
	return false;
}

/* A message follows the writes that were sent before it. */
bool group_defer_message(struct mesh *m, struct slice message)
{
	struct group *g = &m->group;
	const bool follows = follows_items(m, message.ptr[0]);
	const bool waits = follows && g->bytes + message.len <= limit_bytes(m);
	if (waits)
		append(m, WORKER_PUBLISH, message);
	g->must_flush |= follows && !waits && g->bytes > 0;
	return waits;
}

/* ---- the ends of a group ---- */

static void clear(struct mesh *m)
{
	struct group *g = &m->group;
	for (unsigned i = 0; i < m->self.shards; i++) {
		buf_clear(&g->items[i]);
		if (g->items[i].cap > 2 * WINDOW_BYTES)
			buf_free(&g->items[i]);
	}
	g->bytes = g->waiting_us = 0;
	g->partitions = g->suspects = (struct partset){ 0 };
	g->must_drop = g->must_flush = g->awaits_permit = g->is_split = false;
}

static void send_shard_items(struct mesh *m, struct worker_channel *channel, bool has_writes)
{
	struct wire in = wire_of(slice_of_buf(&m->group.items[channel->shard]));
	while (in.left > 0 && channel->is_ready) {
		const unsigned type = wire_u8(&in);
		const struct slice item = wire_bytes(&in);
		if (type == WORKER_DELTAS && has_writes)
			channel_put_delta(channel, item);
		else if (type == WORKER_PUBLISH || has_writes)
			channel_put(channel, type, item);
		channel->wants_poll |= type == WORKER_STATE_PUT;
	}
}

static void send_items(struct mesh *m, bool has_writes)
{
	for (unsigned i = 0; i < m->self.shards; i++)
		send_shard_items(m, &m->channel[i], has_writes);
	clear(m);
}

static void flush(struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		struct link_parts *parts = &m->link[i]->parts;
		parts->has_fed |= parts->has_deferred;
		parts->has_deferred = false;
	}
	parts_commit(m);
	send_items(m, true);
}

/* Repair fetches the writes again. */
static void drop(struct mesh *m)
{
	struct group *g = &m->group;
	partset_join(&g->partitions, &g->in_round);
	PARTSET_EACH (p, &g->partitions) {
		struct mesh_partition *part = &m->partition[p];
		stored_set(&part->fed, stored_get(&part->applied));
		part->channel->wants_poll = true;
		parts_recheck(m, p);
	}
	partset_join(&g->dropped, &g->partitions);
	m->is_repair_due = true;
	g->in_round = (struct partset){ 0 };
	parts_abort(m);
	send_items(m, false);
}

/* ---- rounds ---- */

/* A round that was declined stays staged on the other shards, where it prevents direct reads. */
static bool is_any_staged(const struct mesh *m)
{
	bool is_staged = false;
	for (unsigned i = 0; i < m->self.shards; i++)
		is_staged |= shardpage_is_in_round(m->channel[i].page);
	return is_staged && channels_have_reported(m);
}

static uint64_t choose_shards(const struct mesh *m)
{
	uint64_t shards = 0;
	for (unsigned i = 0; i < m->self.shards; i++)
		shards |= (uint64_t)(m->group.items[i].len > 0) << i;
	if (__builtin_popcountll(shards) == 1 && !is_any_staged(m))
		return shards;
	return UINT64_MAX >> (BH_SHARDS_MAX - m->self.shards);
}

static void start_round(struct mesh *m)
{
	struct group *g = &m->group;
	g->stage = GROUP_IN_ROUND;
	g->round++;
	g->since_us = m->now.mono_us;
	g->in_round = g->partitions;
	g->has_refusal = false;
	g->unanswered = choose_shards(m);
	g->is_alone = __builtin_popcountll(g->unanswered) == 1;
	for (uint64_t left = g->unanswered; left != 0; left &= left - 1) {
		const unsigned i = (unsigned)__builtin_ctzll(left);
		struct buf *fields = &m->channel[i].chunk;
		buf_clear(fields);
		round_put_head(fields,
			       &(struct round_head){ .number = g->round, .is_alone = g->is_alone });
		buf_append(fields, g->items[i].data, g->items[i].len);
		channel_put(&m->channel[i], WORKER_ROUND, slice_of_buf(fields));
		if (fields->cap > OUTPUT_BYTES_MAX)
			buf_free(fields);
	}
	clear(m);
}

void group_on_shard_cut(struct mesh *m, const struct worker_channel *channel, uint64_t round)
{
	struct group *g = &m->group;
	if (g->stage != GROUP_IN_ROUND || round != g->round)
		return;
	g->unanswered &= ~(1ull << channel->shard);
	if (g->unanswered != 0)
		return;
	if (g->has_refusal)
		m->undo.failure = "a shard has failed to merge its own";
	g->stage = GROUP_IDLE;
	g->in_round = (struct partset){ 0 };
	g->waiting_us = g->bytes > 0 ? m->now.mono_us : 0;
	g->leftover_rounds -= g->leftover_rounds > 0;
	parts_commit(m);
}

/* The shards merge all of the round or none, but it is not known which. */
static void abandon_round(struct mesh *m)
{
	struct group *g = &m->group;
	g->stage = GROUP_UNSETTLED;
	g->has_open_round |= !partset_is_empty(&g->in_round) && !g->is_alone;
	g->since_us = m->now.mono_us + 1;
	drop(m);
}

void group_on_declined(struct mesh *m, struct wire *in)
{
	if (wire_u64(in) == m->group.round && m->group.stage == GROUP_IN_ROUND)
		abandon_round(m);
}

void group_note_refusal(struct mesh *m, unsigned p)
{
	m->group.must_drop |= partset_has(&m->group.partitions, p);
	if (partset_has(&m->group.in_round, p)) { /* the other shards may merge the round anyway */
		loose_note(m, &m->group.in_round);
		m->group.has_refusal = true;
	}
	parts_recheck(m, p);
}

void group_close_channel(struct mesh *m)
{
	if (m->causal != NULL)
		return;
	m->parts.is_complete &= m->group.stage != GROUP_IN_ROUND;
	abandon_round(m);
}

/* The peer may have lost the writes that it sent, and those must not turn up much later. */
void group_close_link(struct mesh *m, struct peer_link *l)
{
	struct group *g = &m->group;
	if (l->parts.has_deferred && parts_have_arrived(m, l))
		parts_stage(m, l);
	g->must_drop |= l->parts.has_deferred;
	if (!group_is_idle(m))
		g->leftover_rounds = 2;
	parts_close_link(m, l);
}

/* ---- the steps ---- */

static void review_round(struct mesh *m)
{
	struct group *g = &m->group;
	if (g->stage == GROUP_IN_ROUND && elapsed_us(m, g->since_us) > STALL_US) {
		m->parts.is_complete = false;
		g->is_bypassed = true;
		abandon_round(m);
	}
	if (g->stage != GROUP_UNSETTLED || !channels_have_settled(m, g->since_us, &g->round))
		return;
	g->stage = GROUP_IDLE;
	g->has_open_round = false;
	if (g->bytes == 0 && is_any_staged(m))
		start_round(m);
}

/* Returns for how long a peer whose parts are awaited has been silent, or UINT64_MAX if none is. */
static uint64_t awaited_silence_us(const struct mesh *m)
{
	uint64_t silence_us = UINT64_MAX;
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (l->parts.has_deferred && !parts_have_arrived(m, l) &&
		    !FAULT_BREAKS("whole.wait"))
			silence_us = max_u64(silence_us == UINT64_MAX ? 0 : silence_us,
					     elapsed_us(m, l->stream->received_us));
	}
	return silence_us;
}

static void merge(struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		if (m->link[i]->parts.has_deferred)
			parts_stage(m, m->link[i]);
	}
	if (!parts_are_merged(m) || is_any_staged(m))
		start_round(m);
	else
		flush(m);
}

/* For when another shard's bases cannot be saved. */
static void flush_shard(struct mesh *m, struct worker_channel *channel)
{
	struct group *g = &m->group;
	struct partset own = { 0 };
	PARTSET_RANGE (p, &g->partitions, channel->first, channel->end)
		partset_add(&own, p);
	const struct partset suspects = partset_common(own, &g->suspects);
	if (partset_is_empty(&suspects) ? !g->is_split : !loose_permits(m, &suspects))
		return;
	for (unsigned i = 0; i < m->links && !partset_is_empty(&suspects); i++)
		m->link[i]->parts.has_fed |= m->link[i]->parts.has_deferred;
	if (!partset_is_empty(&suspects))
		loose_note(m, &suspects);
	send_shard_items(m, channel, true);
	g->bytes -= g->items[channel->shard].len;
	buf_clear(&g->items[channel->shard]);
	g->partitions = partset_without(g->partitions, &own);
	g->suspects = partset_without(g->suspects, &own);
	g->is_split = g->is_bypassed = true;
}

/* Otherwise two nodes could pass a part back and forth, each after it has undone it. */
static bool has_torn_source(const struct mesh *m)
{
	for (unsigned i = 0; i < m->links; i++) {
		const struct peer_link *l = m->link[i];
		if (l->parts.has_deferred && l->parts.may_undo && !parts_have_arrived(m, l))
			return true;
	}
	return false;
}

static void give_up_waiting(struct mesh *m)
{
	struct group *g = &m->group;
	if (has_torn_source(m) || m->undo.stage == UNDO_RESTORING) {
		drop(m);
		return;
	}
	g->awaits_permit = !partset_is_empty(&g->suspects) && !loose_permits(m, &g->suspects);
	if (g->awaits_permit) {
		for (unsigned i = 0; i < m->self.shards && elapsed_us(m, g->waiting_us) > STALL_US;
		     i++)
			flush_shard(m, &m->channel[i]);
		return;
	}
	if (!partset_is_empty(&g->suspects))
		loose_note(m, &g->suspects);
	flush(m);
	g->is_bypassed = true;
}

static void decide(struct mesh *m)
{
	struct group *g = &m->group;
	const uint64_t silence_us = awaited_silence_us(m);
	const bool is_whole = silence_us == UINT64_MAX;
	const bool is_overdue =
		elapsed_us(m, g->waiting_us) > STALL_US && (is_whole || silence_us < PROMPT_US);
	g->awaits_permit = false;
	if (!is_whole && silence_us > SILENCE_US) {
		drop(m);
	} else if (g->must_flush || g->is_bypassed || is_overdue ||
		   g->bytes > (is_whole ? SHARDPAGE_STAGING_BYTES / 2 : limit_bytes(m))) {
		give_up_waiting(m);
	} else if (is_whole && g->stage == GROUP_IDLE) {
		merge(m);
	}
}

void group_step(struct mesh *m)
{
	struct group *g = &m->group;
	if (m->causal != NULL)
		return;
	review_round(m);
	if (g->stage != GROUP_IN_ROUND) {
		if (g->must_drop)
			drop(m);
		parts_step(m, true);
		if (m->undo.stage == UNDO_RETIRING && g->bytes > 0) { /* they wait for a round */
			g->waiting_us = m->now.mono_us;
			g->must_flush = false;
		}
		g->is_bypassed = !parts_apply(m) || !channels_have_reported(m) ||
				 parts_are_torn(m) || undo_is_open(m) ||
				 !partset_is_empty(&m->primary.writable) ||
				 (g->is_bypassed && g->stage != GROUP_IDLE);
		if (g->bytes > 0)
			decide(m);
	}
	parts_step(m, false);
	loose_step(m);
	if (group_is_idle(m))
		g->leftover_rounds = 0;
	for (unsigned i = 0; i < m->self.shards; i++)
		limit_feeding(m, &m->channel[i]);
}
