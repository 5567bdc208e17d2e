/* Applying effects to values, one function per type. Each gets the live entry of the key, absent
 * (NULL) or of its type, and answers false, with nothing changed, if the effect does not fit.
 */
#ifndef BULKHEAD_EFFECT_APPLY_LOCAL_H
#define BULKHEAD_EFFECT_APPLY_LOCAL_H

#include "bulkhead/effect/effect.h"
#include "bulkhead/store/mutate.h"

typedef bool (*apply_fn)(struct shard *sh, const struct effect *e, const struct key *k,
			 struct entry *old);

#define TYPE(number, id, folder, ...) \
	bool apply_##folder(struct shard *sh, const struct effect *e, const struct key *k, \
			    struct entry *old);
#include "types/types.def"
#undef TYPE

/* The mutator has given its own stamp; the key, if it is still there (not NULL), must carry the one
 * of the change that it repeats. Always true. */
bool apply_stamp(struct shard *sh, struct entry *e, const struct effect *effect);

#endif
