/* What the storage methods (struct value_ops) of several types share. */
#ifndef BULKHEAD_TYPES_COMMON_STORE_METHODS_H
#define BULKHEAD_TYPES_COMMON_STORE_METHODS_H

#include "bulkhead/store/pack.h"
#include "keyspace/value-local.h"

/* The copy method of a value that is one pack. */
static inline void *value_copy_pack(struct shard *sh, const void *value)
{
	const struct pack *pk = value;
	return pack_create_from(sh, pack_first(pk), pack_bytes(pk), pk->count);
}

/* Checks a value that is one pack, with `width` entries per element. `damage` is the reason. */
static inline bool value_check_pack(struct value_check *c, const struct pack *pk, unsigned width,
				    const char *damage, const char **ret_why)
{
	if (!c->claim(c, pk, sizeof(*pk)))
		return false;
	if (pack_verify(pk, value_check_usable(c, pk)) && pk->count > 0 && pk->count % width == 0)
		return true;
	*ret_why = damage;
	return false;
}

/* The `block` of an otree_check or dict_check whose `arg` begins with a struct value_check *. */
static inline bool value_claim_block(const void *ptr, uint64_t bytes, void *arg)
{
	struct value_check *c = *(struct value_check **)arg;
	return c->claim(c, ptr, bytes);
}

/* Returns the `base` of an emit method as an effect of that kind. */
static inline struct effect value_effect(const struct effect *base, enum effect_kind kind)
{
	struct effect effect = *base;
	effect.kind = kind;
	effect.scope = effect_scope(kind);
	return effect;
}

#endif
