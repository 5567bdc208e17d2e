/* The time bounds of a replica: the span of its own dots, how far its clock is trusted, and how far
 * ahead a peer's stamp may be.
 *
 * An epoch begins at the present time, which only a peer can confirm (ADR 167). After a long pause,
 * the epoch is *on trial* until the shard issues a stamp or hears a peer's clock. Until then
 * neither the WAL nor a peer knows its time, so it can begin again at an earlier one. A later epoch
 * can begin at any moment.
 *
 * An epoch that is too late delays this node's writes, but one that is too early can reuse dots. So
 * in doubt it is the later one. */
#include "object/stamps.h"

#include "bulkhead/store/replicated.h"
#include "object/object-local.h"

enum { LOST_TAIL_MS = 5000 }; /* several times what appendfsync everysec leaves unsynced */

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
		if (span_node(s) == r->config.node_id &&
		    (s->epoch_start_ms == epoch_start_ms || continues))
			own.first_ms = s->first_ms;
	}
	return own;
}

static uint64_t wall_clock_ms(const struct shard *sh)
{
	return sh->now_ms + (uint64_t)sh->recording.ignored_step_ms;
}

/* `other_ms` may be old, so only a clock that is behind can be judged closely. */
static bool is_close_to(const struct replica *r, uint64_t other_ms)
{
	const uint64_t wall_ms = wall_clock_ms(r->sh);
	const uint64_t behind_ms = r->config.is_strong ? CLOCK_SKEW_MAX_MS : CLOCK_STEP_MAX_MS;
	return other_ms + CLOCK_STEP_MAX_MS >= wall_ms && other_ms <= wall_ms + behind_ms;
}

/* Takes the shard's clock to be right if it is close to `other_ms`. */
static void compare_clock(struct replica *r, uint64_t other_ms)
{
	struct shard *sh = r->sh;
	if (sh->recording.mono_ms == NULL || !is_close_to(r, other_ms))
		return;
	sh->now_ms = wall_clock_ms(sh);
	sh->recording.ignored_step_ms = 0;
	sh->page->replica.clock_offset_ms = sh->now_ms - sh->recording.mono_ms();
	sh->recording.plausible_ms = sh->now_ms + CLOCK_STEP_MAX_MS;
}

void replica_watch_clock(struct replica *r, bool is_new_epoch)
{
	struct shard *sh = r->sh;
	sh->recording.mono_ms = r->config.mono_ms;
	sh->recording.plausible_ms = 0;
	sh->recording.ignored_step_ms = 0;
	if (is_new_epoch || sh->page->replica.clock_offset_ms == 0)
		compare_clock(r, sh->now_ms);
}

/* Stamps that were sent and then lost with the WAL's tail are at most the skew limit ahead of the
 * clock, or peers would not have taken them. */
static void raise_epoch(struct shard *sh)
{
	struct cluster_member *member = &sh->arena->root->member;
	const uint64_t by_clock = sh->now_ms + replica_set_back_ms(sh) + CLOCK_SKEW_MAX_MS,
		       by_data = tx_stamp_ms(sh->page->hlc) + 1;
	tx_touch(sh, member, sizeof(*member));
	member->epoch_start_ms = by_clock > by_data ? by_clock : by_data;
	tx_stamp_seen(sh, tx_stamp_at(member->epoch_start_ms));
}

/* The clock says nothing of the lost stamps if it is behind the data. */
void replica_begin_epoch(struct replica *r)
{
	struct shard *sh = r->sh;
	const unsigned membership = replicated_membership(sh);
	const uint64_t data_ms = tx_stamp_ms(sh->page->hlc);
	const bool converts_data = !(membership & MEMBERSHIP_CONVERTED) && sh->page->hlc != 0;
	r->trial.earlier_hlc = sh->page->hlc;
	r->trial.is_open = !converts_data && sh->now_ms > data_ms + CLOCK_UNCHECKED_MS;
	tx_begin(sh);
	replica_mut_membership(r, membership | MEMBERSHIP_BEGUN);
	if ((membership & MEMBERSHIP_BEGUN) && replica_set_back_ms(sh) != 0)
		tx_stamp_seen(sh, tx_stamp_at(data_ms + LOST_TAIL_MS));
	raise_epoch(sh);
	tx_commit(sh);
	r->trial.idle_hlc = sh->page->hlc;
}

/* Begins a new epoch, unless the present one lies above that time. */
static void leave_behind(struct replica *r, uint64_t time_ms)
{
	struct shard *sh = r->sh;
	if (time_ms < sh->arena->root->member.epoch_start_ms)
		return;
	r->trial.is_open &= sh->page->hlc == r->trial.idle_hlc;
	tx_begin(sh);
	tx_stamp_seen(sh, tx_stamp_at(time_ms));
	raise_epoch(sh);
	tx_commit(sh);
	r->trial.idle_hlc = sh->page->hlc;
}

void replica_mut_membership(struct replica *r, unsigned membership)
{
	struct shard *sh = r->sh;
	const uint64_t now_ms = sh->now_ms;
	if (r->trial.is_open)
		sh->now_ms = tx_stamp_ms(r->trial.earlier_hlc);
	mut_membership(sh, membership, r->config.node_id);
	sh->now_ms = now_ms;
}

static uint64_t latest_stamp_of_data(const struct replica *r)
{
	uint64_t latest = r->trial.earlier_hlc;
	for (unsigned p = r->first; p < r->end; p++) {
		const struct vector *v = replicated_vector(r->sh, p);
		for (uint64_t i = 0; i < v->count; i++)
			latest = v->span[i].last > latest ? v->span[i].last : latest;
	}
	return latest;
}

/* Begins an epoch on trial again if it is ahead of the clock. Without a peer's word, either time
 * may be the wrong one, so a short delay of the writes is accepted. */
static void review_trial(struct replica *r, bool is_confirmed)
{
	struct shard *sh = r->sh;
	const uint64_t wall_ms = wall_clock_ms(sh);
	const uint64_t lead_max_ms = CLOCK_SET_BACK_MS + (is_confirmed ? 0 : CLOCK_UNCHECKED_MS);
	r->trial.is_open &= sh->page->hlc == r->trial.idle_hlc;
	if (!r->trial.is_open || tx_stamp_ms(sh->page->hlc) <= wall_ms + lead_max_ms)
		return;
	const uint64_t latest = latest_stamp_of_data(r);
	if (tx_stamp_ms(latest) > wall_ms)
		return; /* it is this clock that is wrong */
	compare_clock(r, wall_ms);
	tx_begin(sh);
	tx_touch_quiet(sh, &sh->page->hlc, sizeof(sh->page->hlc));
	sh->page->hlc = latest;
	raise_epoch(sh);
	tx_commit(sh);
	r->trial.idle_hlc = sh->page->hlc;
	retention_init(r);
}

void replica_review_trial(struct replica *r)
{
	if (r->trial.is_open)
		review_trial(r, false);
}

uint64_t replica_promise_clock(struct replica *r)
{
	struct shard *sh = r->sh;
	const uint64_t clock_ms = shard_steady_ms(sh);
	tx_begin(sh);
	tx_stamp_seen(sh, tx_stamp_at(clock_ms));
	tx_commit(sh);
	r->trial.idle_hlc = sh->page->hlc;
	return clock_ms;
}

void replica_hear_clock(struct replica *r, uint64_t other_ms)
{
	const uint64_t *offset_ms = &r->sh->page->replica.clock_offset_ms;
	const bool is_confirmed = r->has_peers && is_close_to(r, other_ms);
	const uint64_t old_offset_ms = *offset_ms;
	review_trial(r, is_confirmed);
	compare_clock(r, other_ms);
	/* The epoch began by a clock that was behind, so lost stamps may lie between the two. */
	if (!r->is_clock_confirmed && (int64_t)(*offset_ms - old_offset_ms) > CLOCK_SKEW_MAX_MS)
		leave_behind(r, r->sh->now_ms);
	r->trial.is_open &= !is_confirmed;
	r->is_clock_confirmed |= is_confirmed;
}

void replica_hear_lost_stamp(struct replica *r, uint64_t stamp)
{
	if (stamp == 0)
		return;
	r->trial.is_open = false;
	leave_behind(r, tx_stamp_ms(stamp));
}

uint64_t replica_own_last(const struct replica *r, unsigned partition)
{
	const struct vector *v = replicated_vector(r->sh, partition);
	for (uint64_t i = v->count; i-- > 0;) {
		if (span_node(&v->span[i]) == r->config.node_id)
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
