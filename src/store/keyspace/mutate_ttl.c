/* The mutator of a key's expiry. Worker only, in the open transaction. */
#include "keyspace/mutate-local.h"

struct entry *mut_ttl_set(struct shard *sh, unsigned db, const struct key *k, struct entry *e,
			  uint64_t expire_ms)
{
	struct entry_plan plan = entry_plan_of(e);
	replicated_before(sh, e, NULL, 0);
	plan.expire_ms = expire_ms;
	e = mut_place(sh, db, k, e, &plan);
	if (sh->sink != NULL) {
		struct effect effect = mut_effect(EFFECT_TTL_SET, db, k, e);
		mut_emit(sh, &effect);
	}
	return e;
}
