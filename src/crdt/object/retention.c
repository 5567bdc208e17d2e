/* Decides when history is dropped; retention.c has the states.
 *
 * Invariant: what a peer of protocol version 2 could not merge is dropped only in version 3.
 */
#include "object/object-local.h"

#include "bulkhead/base/fault.h"
#include "bulkhead/base/num.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/replicated.h"
#include "replica-local.h"

enum {
	LAG_MAX_MS = 2000, /* peers that have not been heard for longer are out of touch */
	WAITING_MS = STABLE_MARGIN_MS + LAG_MAX_MS,
	SHORTAGE_MS = 1000,  /* a shortage of memory counts for so long */
	SHORT_HOLD_MS = 250, /* meanwhile expired keys are held as if all members were up */
	/* The data may grow by 1/n while the shard waits, or by the minimum. */
	GROWTH_SHARE = 8,
	GROWTH_BYTES_MIN = 1 << 20,
};

static uint64_t now(const struct replica *r)
{
	return shard_steady_ms(r->sh);
}

static uint64_t before(uint64_t time_ms, uint64_t ms)
{
	return time_ms > ms ? time_ms - ms : 1;
}

static uint64_t age(const struct replica *r, uint64_t time_ms)
{
	return num_max(now(r), time_ms) - time_ms;
}

static bool is_short(const struct replica *r)
{
	return r->retention.short_ms <= now(r) && age(r, r->retention.short_ms) < SHORTAGE_MS;
}

static bool is_waiting(const struct replica *r)
{
	return age(r, r->retention.last_stable_ms) > WAITING_MS;
}

/* ---- state ---- */

void retention_init(struct replica *r)
{
	r->retention.last_stable_ms = r->retention.last_heard_ms = now(r);
	r->retention.apart_stamp = num_min(r->retention.apart_stamp, r->sh->page->hlc);
	retention_update(r);
}

static void update_dropping(struct replica *r)
{
	struct retention *t = &r->retention;
	uint64_t bytes = memory_data_bytes(r->sh);
	if (!is_waiting(r) || bytes < t->base_bytes)
		t->base_bytes = bytes;
	bool has_grown =
		bytes - t->base_bytes > num_max(t->base_bytes / GROWTH_SHARE, GROWTH_BYTES_MIN);
	t->is_dropping = is_waiting(r) && (t->is_dropping || has_grown || is_short(r) ||
					   age(r, t->last_stable_ms) > r->config.expire_hold_ms);
	/* With a primary, an absent member's writes are never merged, so they need no history. */
	r->sh->page->replica.is_dropping_history = t->is_dropping && !r->sh->fence.has_primary;
}

static void update_contact(struct replica *r)
{
	struct retention *t = &r->retention;
	bool is_apart = age(r, t->last_heard_ms) > LAG_MAX_MS;
	if (is_apart && !t->is_apart)
		t->apart_stamp = r->sh->page->hlc;
	t->is_apart = is_apart;
}

void retention_update(struct replica *r)
{
	struct shard *sh = r->sh;
	update_dropping(r);
	update_contact(r);
	uint64_t reclaim_ms = num_max(r->received_ms, before(now(r), r->config.expire_hold_ms));
	if (r->retention.is_dropping)
		reclaim_ms = num_max(reclaim_ms, r->retention.heard_ms);
	if (is_short(r))
		reclaim_ms = num_max(reclaim_ms, before(sh->now_ms, SHORT_HOLD_MS));
	sh->recording.reclaim_ms = reclaim_ms;
}

bool replica_note_shortage(struct replica *r)
{
	r->retention.short_ms = now(r);
	retention_update(r);
	return is_waiting(r) || age(r, r->received_ms) > 2 * SHORT_HOLD_MS;
}

void retention_on_watermarks(struct replica *r, struct wire *in)
{
	struct retention *t = &r->retention;
	r->received_ms = wire_u64(in);
	r->stable_ms = wire_u64(in);
	r->has_peers = wire_u8(in) != 0;
	t->heard_ms = num_min(wire_u64(in), now(r));
	t->last_stable_ms = r->stable_ms != 0 ? r->stable_ms : t->last_stable_ms;
	t->last_heard_ms = t->heard_ms != 0 ? t->heard_ms : t->last_heard_ms;
}

void retention_on_members(struct replica *r, struct wire *in)
{
	struct retention *t = &r->retention;
	for (t->members = 0; in->left > 0 && wire_require(in, t->members < VECTOR_SPANS_MAX);) {
		struct known_member *member = &t->member[t->members++];
		member->node_id = (unsigned)wire_varint(in);
		member->is_away = wire_u8(in) != 0;
		for (unsigned i = 0; i < BH_PARTITIONS / 64; i++)
			member->holds[i] = wire_u64(in);
	}
	t->knows_members = !in->is_bad;
}

/* ---- decisions ---- */

bool retention_holds_ttl(const struct replica *r, uint64_t expire_ms)
{
	return expire_ms > r->sh->recording.reclaim_ms && expire_ms <= r->sh->now_ms;
}

uint64_t retention_range_limit(const struct replica *r)
{
	const struct retention *t = &r->retention;
	if (!t->is_dropping || !replicated_uses_version_3(r->sh))
		return tx_stamp_at(r->stable_ms);
	/* A peer that is connected but slow is waited for as long as possible. */
	uint64_t hold_ms = is_short(r) ? 0 : r->config.expire_hold_ms;
	uint64_t heard_ms = num_max(t->heard_ms, before(now(r), hold_ms));
	return tx_stamp_at(num_max(r->stable_ms, before(heard_ms, STABLE_MARGIN_MS)));
}

bool retention_drops_part(const struct replica *r, unsigned partition, uint64_t dot)
{
	const struct retention *t = &r->retention;
	if (stamp_node(dot) == r->config.node_id) /* of an epoch that stays apart */
		return t->is_dropping || retention_has_earlier_epochs(r, partition);
	for (unsigned i = 0; i < t->members; i++) {
		const struct known_member *member = &t->member[i];
		if (member->node_id == stamp_node(dot) &&
		    member->holds[partition / 64] >> partition % 64 & 1)
			return member->is_away && t->is_dropping && is_short(r) &&
			       replicated_uses_version_3(r->sh);
	}
	return t->knows_members;
}

bool retention_has_earlier_epochs(const struct replica *r, unsigned partition)
{
	return r->has_peers && r->stable_ms >= replicated_epoch_start_ms(r->sh, partition);
}

bool retention_doubts_part(const struct replica *r, uint64_t dot)
{
	return dot <= r->retention.apart_stamp && !FAULT_BREAKS("retention.same_part");
}

bool retention_may_rewrite(const struct replica *r, unsigned partition)
{
	return age(r, r->retention.heard_ms) <= LAG_MAX_MS && replica_may_write(r, partition);
}
