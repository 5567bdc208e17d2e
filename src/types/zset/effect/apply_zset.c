/* Applying effects to sorted sets. */

#include "apply-local.h"
#include "bulkhead/base/panic.h"
#include "types/zset/store/mutate_zset.h"
#include "types/zset/store/range.h"

static bool add(struct shard *sh, const struct effect *e, const struct key *k, struct entry *old,
		unsigned flags)
{
	double score = e->score;
	enum zset_added added;
	old = mut_zset_add(sh, e->db, k, old, e->member, e->member_len, flags, &score, &added);
	return added != ZSET_NAN && apply_stamp(sh, old, e);
}

static bool refresh(struct shard *sh, const struct effect *e, const struct key *k,
		    struct entry *old)
{
	double score;
	return old != NULL && zset_score(old, e->member, e->member_len, &score) &&
	       score == e->score && add(sh, e, k, old, 0);
}

static bool remove_member(struct shard *sh, const struct effect *e, const struct key *k,
			  struct entry *old)
{
	bool is_found;
	if (old == NULL)
		return false;
	old = mut_zset_remove(sh, e->db, k, old, e->member, e->member_len, &is_found);
	return is_found && apply_stamp(sh, old, e);
}

static bool remove_range(struct shard *sh, const struct effect *e, const struct key *k,
			 struct entry *old)
{
	const struct zset_ends ends = zset_range_ends(e);
	uint64_t rank;
	return old != NULL && e->count > 0 && zset_range_find(old, &ends, &rank) == e->count &&
	       rank == e->offset &&
	       apply_stamp(sh, mut_zset_remove_range(sh, e->db, k, old, rank, e->count), e);
}

bool apply_zset(struct shard *sh, const struct effect *e, const struct key *k, struct entry *old)
{
	switch (e->kind) {
	case EFFECT_ZSET_SET:
		return add(sh, e, k, old, 0);
	case EFFECT_ZSET_ADD:
		return add(sh, e, k, old, ZSET_ADD_INCR);
	case EFFECT_ZSET_REFRESH:
		return refresh(sh, e, k, old);
	case EFFECT_ZSET_REMOVE:
		return remove_member(sh, e, k, old);
	case EFFECT_ZSET_REMOVE_RANGE:
		return remove_range(sh, e, k, old);
	default:
		BH_NEVER("no effect on a sorted set");
	}
}
