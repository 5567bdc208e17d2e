/* Invariant: an effect from a peer changes nothing outside the partition's staged databases. */
#include "merge/merge.h"

#include "bulkhead/effect/effect.h"
#include "object/stamps.h"

void staged_flush(struct shard *sh, unsigned partition, unsigned flushed)
{
	for (unsigned db = 0; db < BH_MEMBER_DBS; db++) {
		if (flushed == db || flushed == EFFECT_ALL_DBS)
			mut_flush_partition(sh, STAGED_DB + db, partition);
	}
}

static bool is_flush(const struct effect *e)
{
	return e->kind == EFFECT_FLUSH || e->kind == EFFECT_PARTITION_DROP;
}

static enum refusal take_effect(const struct replica *r, unsigned partition, struct wire *in,
				struct effect *e)
{
	const size_t used = effect_decode(in->at, in->left, e);
	(void)wire_take(in, used);
	if (used == 0)
		return REFUSAL_MALFORMED;
	if (replica_is_stamp_early(r, e->stamp))
		return REFUSAL_CLOCK;
	const bool is_of_data = e->partition == partition && e->db < STAGED_DB &&
				db_is_replicated(e->db) && e->kind != EFFECT_VECTOR_ADD &&
				e->kind != EFFECT_KEY_MOVE && e->kind != EFFECT_PARTITION_ADOPT;
	return is_of_data || is_flush(e) ? REFUSAL_NONE : REFUSAL_MALFORMED;
}

enum refusal staged_check(const struct replica *r, unsigned partition, struct slice effects)
{
	enum refusal refusal = REFUSAL_NONE;
	struct effect e;
	for (struct wire in = wire_of(effects); in.left > 0 && refusal == REFUSAL_NONE;)
		refusal = take_effect(r, partition, &in, &e);
	return refusal;
}

static bool reserve_string(struct shard *sh, const struct effect *e)
{
	const struct key k = key_in_partition(e->partition, (struct slice){ e->key, e->key_len });
	struct entry *string = keyspace_find(sh, e->db, &k);
	if (string == NULL || entry_type(string) != TYPE_STRING)
		return false;
	mut_string_reserve(sh, e->db, &k, string, e->offset);
	return true;
}

static bool store_effect(struct shard *sh, unsigned partition, struct effect *e)
{
	if (is_flush(e)) {
		staged_flush(sh, partition, e->kind == EFFECT_FLUSH ? e->db : EFFECT_ALL_DBS);
		return true;
	}
	e->db += STAGED_DB;
	if (e->kind == EFFECT_STRING_PATCH && e->scope == EFFECT_LOCAL)
		return reserve_string(sh, e);
	return effect_apply(sh, e);
}

enum refusal staged_store(struct replica *r, unsigned partition, struct slice effects)
{
	struct effect e;
	for (struct wire in = wire_of(effects); in.left > 0;) {
		const enum refusal refusal = take_effect(r, partition, &in, &e);
		if (refusal != REFUSAL_NONE)
			return refusal;
		if (!store_effect(r->sh, partition, &e))
			return REFUSAL_MALFORMED;
	}
	return REFUSAL_NONE;
}
