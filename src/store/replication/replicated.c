#include "bulkhead/store/replicated.h"

#include "bulkhead/store/replaced.h"
#include "bulkhead/store/tx.h"
#include "keyspace/mutate-local.h"

unsigned replicated_membership(const struct shard *sh)
{
	return keyspace_root_of(sh)->member.membership;
}

struct effect replicated_membership_effect(const struct shard *sh)
{
	const struct cluster_member *member = &keyspace_root_of(sh)->member;
	return (struct effect){
		.kind = EFFECT_MEMBERSHIP,
		.scope = EFFECT_LOCAL,
		.partition = EFFECT_ALL_PARTITIONS,
		.stamp = tx_stamp_at(sh->now_ms),
		.offset = member->membership,
		.count = member->node_id,
	};
}

void mut_membership(struct shard *sh, unsigned membership, unsigned node_id)
{
	struct cluster_member *member = &keyspace_root_of(sh)->member;
	tx_touch(sh, member, sizeof(*member));
	member->membership = membership;
	member->node_id = node_id;
	const struct effect effect = replicated_membership_effect(sh);
	mut_emit(sh, &effect);
}

struct effect replicated_cut_effect(const struct shard *sh)
{
	const struct cluster_member *member = &keyspace_root_of(sh)->member;
	return (struct effect){
		.kind = EFFECT_CUT,
		.scope = EFFECT_LOCAL,
		.partition = EFFECT_ALL_PARTITIONS,
		.stamp = tx_stamp_at(sh->now_ms),
		.id = { member->cut.term, member->cut.index },
		.count = member->is_partial,
	};
}

/* Direct readers do not look at it. */
void mut_cut(struct shard *sh, struct cut_id cut, bool is_partial)
{
	struct cluster_member *member = &keyspace_root_of(sh)->member;
	tx_touch_quiet(sh, member, sizeof(*member));
	member->cut = cut;
	member->is_partial = is_partial;
	const struct effect effect = replicated_cut_effect(sh);
	mut_emit(sh, &effect);
}

void replicated_begin_version_3(struct shard *sh)
{
	const struct cluster_member *member = &keyspace_root_of(sh)->member;
	if (!replicated_uses_version_3(sh))
		mut_membership(sh, member->membership | MEMBERSHIP_VERSION_3, member->node_id);
}

struct cluster_member replicated_join_members(struct cluster_member a, struct cluster_member b)
{
	const unsigned disputed =
		(a.membership ^ b.membership) & (MEMBERSHIP_CONVERTED | MEMBERSHIP_GROUPS_SHARED |
						 MEMBERSHIP_PLAIN | MEMBERSHIP_SHED);
	const bool is_a_earlier = cut_precedes(a.cut, b.cut);
	return (struct cluster_member){
		.membership = (a.membership | b.membership) & ~disputed,
		.node_id = b.node_id != 0 ? b.node_id : a.node_id,
		.cut = is_a_earlier ? a.cut : b.cut,
		.is_partial =
			a.is_partial || b.is_partial || is_a_earlier || cut_precedes(b.cut, a.cut),
	};
}

/* A whole table takes 6 KiB in each partition, and most members use only the first database. So it
 * ends with the highest one that has had metadata, until the partition gets a staged copy. */
static void grow_hidden(struct shard *sh, struct replicated_partition *p, unsigned slot)
{
	const unsigned had = hidden_slot_count(p);
	const unsigned count =
		slot < HIDDEN_DBS ? (slot / HIDDEN__COUNT + 1) * HIDDEN__COUNT : HIDDEN_SLOTS;
	struct keyspace **hidden = arena_alloc(sh, count * sizeof(*hidden));
	for (unsigned i = 0; i < count; i++)
		hidden[i] = i < had ? p->hidden[i] : NULL;
	arena_free(sh, p->hidden);
	tx_touch(sh, p, sizeof(*p));
	p->hidden = hidden;
	p->slots_omitted = HIDDEN_SLOTS - count;
}

struct keyspace **replicated_hidden_make(struct shard *sh, unsigned db, unsigned partition)
{
	struct replicated_partition *p = &keyspace_root_of(sh)->replicated[partition];
	if (hidden_slot(db) >= hidden_slot_count(p))
		grow_hidden(sh, p, hidden_slot(db));
	return &p->hidden[hidden_slot(db)];
}

const struct vector *replicated_vector(const struct shard *sh, unsigned partition)
{
	static const struct vector empty;
	const struct vector *v = keyspace_root_of(sh)->replicated[partition].vector;
	return v != NULL ? v : &empty;
}

void replicated_reserve_span(struct shard *sh, unsigned partition)
{
	enum { GROWTH = 5 }; /* at first two cache lines */
	struct replicated_partition *p = &keyspace_root_of(sh)->replicated[partition];
	const struct vector *old = replicated_vector(sh, partition);
	if (old->count < p->capacity)
		return;
	struct vector *grown = arena_alloc(sh, vector_bytes(old->count + GROWTH));
	memcpy(grown, old, vector_bytes(old->count));
	arena_free(sh, p->vector);
	tx_touch(sh, p, sizeof(*p));
	p->capacity = (uint32_t)old->count + GROWTH;
	p->vector = grown;
}

/* Its stamp is the local time, because the archive dates a frame by its first effect. */
struct effect replicated_span_effect(const struct shard *sh, unsigned partition,
				     const struct span *s)
{
	return (struct effect){
		.kind = EFFECT_VECTOR_ADD,
		.scope = EFFECT_LOCAL,
		.partition = (uint16_t)partition,
		.stamp = tx_stamp_at(sh->now_ms),
		.id = { s->epoch_start_ms, s->last },
		.count = s->epoch_start_ms - s->first_ms,
	};
}

struct span replicated_span_of(const struct effect *e)
{
	return (struct span){ e->id.ms - e->count, e->id.ms, e->id.seq };
}

/* The common case: the next write of the newest epoch known of its node. */
static bool advance(struct shard *sh, struct vector *v, const struct span *s)
{
	for (uint64_t i = v->count; i-- > 0;) {
		struct span *own = &v->span[i];
		if (stamp_node(own->last) != stamp_node(s->last))
			continue;
		if (own->first_ms != s->first_ms || own->epoch_start_ms != s->epoch_start_ms ||
		    own->last > s->last)
			return false;
		tx_touch(sh, &own->last, sizeof(own->last));
		own->last = s->last;
		return true;
	}
	return false;
}

bool mut_vector_add(struct shard *sh, unsigned partition, const struct span *s)
{
	replicated_reserve_span(sh, partition);
	struct vector *v = keyspace_root_of(sh)->replicated[partition].vector;
	if (!advance(sh, v, s)) {
		tx_touch(sh, v, vector_bytes(v->count + 1));
		if (!vector_add(v, s))
			return false;
	}
	tx_stamp_seen(sh, s->last);
	const struct effect effect = replicated_span_effect(sh, partition, s);
	mut_emit(sh, &effect);
	return true;
}

uint64_t replicated_epoch_start_ms(const struct shard *sh, unsigned partition)
{
	const struct keyspace_root *root = keyspace_root_of(sh);
	uint64_t epoch_start_ms = root->replicated[partition].epoch_start_ms;
	return epoch_start_ms > root->member.epoch_start_ms ? epoch_start_ms
							    : root->member.epoch_start_ms;
}

void mut_partition_epoch(struct shard *sh, unsigned partition, uint64_t epoch_start_ms)
{
	struct replicated_partition *p = &keyspace_root_of(sh)->replicated[partition];
	tx_touch(sh, &p->epoch_start_ms, sizeof(p->epoch_start_ms));
	p->epoch_start_ms = epoch_start_ms;
	tx_stamp_seen(sh, tx_stamp_at(epoch_start_ms));
}

void mut_partition_drop(struct shard *sh, unsigned partition)
{
	const struct flushed_partition replaced = replaced_tables(sh, partition);
	struct vector *v = keyspace_root_of(sh)->replicated[partition].vector;
	mut_flush_partitions(sh, EFFECT_ALL_DBS, partition, partition);
	if (v != NULL) {
		tx_touch(sh, &v->count, sizeof(v->count));
		v->count = 0;
	}
	const struct effect effect = {
		.kind = EFFECT_PARTITION_DROP,
		.context = &replaced,
		.scope = EFFECT_LOCAL,
		.partition = (uint16_t)partition,
		.stamp = tx_stamp_at(sh->now_ms),
	};
	mut_emit(sh, &effect);
}

bool replicated_has_staged(const struct shard *sh, unsigned partition)
{
	const struct replicated_partition *p = &keyspace_root_of(sh)->replicated[partition];
	for (unsigned db = STAGED_DB; hidden_slot_count(p) == HIDDEN_SLOTS && db < STAGED_DBS_END;
	     db = next_member_db(db)) {
		if (hidden_keyspace(p, db) != NULL)
			return true;
	}
	return false;
}
