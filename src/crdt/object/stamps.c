/* The time bounds of a replica: the span of its own dots, how far its clock is trusted, and how far
 * ahead a peer's stamp may be. */
#include "object/stamps.h"

#include "replica-local.h"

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

void replica_watch_clock(struct replica *r, bool is_new_epoch)
{
	struct shard *sh = r->sh;
	sh->recording.mono_ms = r->config.mono_ms;
	sh->recording.plausible_ms = 0;
	sh->recording.ignored_step_ms = 0;
	if (is_new_epoch || sh->page->replica.clock_offset_ms == 0)
		replica_compare_clock(r, sh->now_ms);
}

void replica_compare_clock(struct replica *r, uint64_t other_ms)
{
	struct shard *sh = r->sh;
	const uint64_t wall_ms = sh->now_ms + (uint64_t)sh->recording.ignored_step_ms;
	/* `other_ms` may be old, so only a clock that is behind can be judged closely. */
	const uint64_t behind_ms = r->config.is_strong ? CLOCK_SKEW_MAX_MS : CLOCK_STEP_MAX_MS;
	if (sh->recording.mono_ms == NULL || other_ms + CLOCK_STEP_MAX_MS < wall_ms ||
	    other_ms > wall_ms + behind_ms)
		return;
	sh->now_ms = wall_ms;
	sh->recording.ignored_step_ms = 0;
	sh->page->replica.clock_offset_ms = sh->now_ms - sh->recording.mono_ms();
	sh->recording.plausible_ms = sh->now_ms + CLOCK_STEP_MAX_MS;
}

uint64_t replica_own_last(const struct replica *r, unsigned partition)
{
	const struct vector *v = replicated_vector(r->sh, partition);
	for (uint64_t i = v->count; i-- > 0;) {
		if (stamp_node(v->span[i].last) == r->config.node_id)
			return v->span[i].last;
	}
	return 0;
}

uint64_t replica_set_back_ms(const struct shard *sh)
{
	uint64_t stamp_ms = tx_stamp_ms(sh->page->hlc);
	return stamp_ms > sh->now_ms + CLOCK_SET_BACK_MS ? stamp_ms - sh->now_ms : 0;
}

/* Members whose clocks were set back together all have stamps ahead, and must keep merging. Twice
 * the lead allows for members that were corrected later than this one. */
bool replica_is_time_early(const struct replica *r, uint64_t time_ms)
{
	return time_ms > r->sh->now_ms + 2 * replica_set_back_ms(r->sh) + CLOCK_SKEW_MAX_MS;
}

bool replica_is_stamp_early(const struct replica *r, uint64_t stamp)
{
	return replica_is_time_early(r, tx_stamp_ms(stamp));
}
