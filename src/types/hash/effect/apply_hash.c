/* Applying effects to hashes. */
#include "apply-local.h"
#include "bulkhead/base/num.h"
#include "bulkhead/base/panic.h"
#include "types/hash/store/mutate_hash.h"

static bool find(const struct entry *e, const struct effect *effect, struct hash_item *ret)
{
	return e != NULL && hash_find(e, HASH_EVERY, effect->member, effect->member_len, ret);
}

static bool add(struct shard *sh, const struct effect *e, const struct key *k, struct entry *old)
{
	struct hash_item item;
	int64_t value = 0, result;
	if (find(old, e, &item) &&
	    !num_parse_i64((const char *)hash_item_value(&item, NULL), item.value_len, &value))
		return false;
	if (__builtin_add_overflow(value, e->delta, &result))
		return false;
	old = mut_hash_add(sh, e->db, k, old, e->member, e->member_len, e->delta, result);
	return apply_stamp(sh, old, e);
}

bool apply_hash(struct shard *sh, const struct effect *e, const struct key *k, struct entry *old)
{
	struct hash_item item;
	switch (e->kind) {
	case EFFECT_HASH_SET:
		old = mut_hash_set(sh, e->db, k, old, e->member, e->member_len, e->value,
				   e->value_len, e->expire_ms, NULL);
		return apply_stamp(sh, old, e);
	case EFFECT_HASH_ADD:
		return add(sh, e, k, old);
	case EFFECT_HASH_ADD_FLOAT:
		old = mut_hash_add_float(sh, e->db, k, old, e->member, e->member_len,
					 (const char *)e->delta_text, e->delta_text_len,
					 (const char *)e->value, e->value_len);
		return apply_stamp(sh, old, e);
	case EFFECT_HASH_TTL_SET:
		if (!find(old, e, &item))
			return false;
		old = mut_hash_ttl_set(sh, e->db, k, old, e->member, e->member_len, e->expire_ms);
		return apply_stamp(sh, old, e);
	case EFFECT_HASH_REMOVE:
		if (!find(old, e, &item))
			return false;
		old = mut_hash_remove(sh, e->db, k, old, e->member, e->member_len, e->reason);
		return apply_stamp(sh, old, e);
	default:
		BH_NEVER("no effect on a hash");
	}
}
