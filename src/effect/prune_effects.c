/* Describes encoded effects to store/prune.h. Worker, in the open transaction. */
#include "bulkhead/base/panic.h"
#include "bulkhead/effect/effect.h"
#include "bulkhead/store/prune.h"

static void put_removal(const struct prune_key *key, uint64_t stamp, struct buf *out)
{
	prune_put_removing_effects(key, stamp, out, effect_encode);
}

void effect_prune(struct shard *sh, struct buf *effects, size_t from)
{
	struct prune p = { .sh = sh, .put_removal = put_removal };
	if (effects->len < from + PRUNE_BYTES_MIN)
		return;
	for (size_t at = from; at < effects->len;) {
		struct effect e;
		const size_t len = effect_decode(effects->data + at, effects->len - at, &e);
		BH_ASSERT(len > 0);
		struct prune_record r = prune_record_of(&e);
		r.begin = at;
		r.end = at += len;
		if (e.key != NULL)
			prune_add(&p, &r);
		else if (e.kind != EFFECT_FLUSH)
			prune_barrier(&p);
	}
	prune_apply(&p, effects);
}
