/* Values of all types: from the type and encoding to the functions that know them. Worker only. */

#include "bulkhead/base/panic.h"
#include "bulkhead/store/tx.h"
#include "keyspace/keyspace-local.h"
#include "keyspace/mutate-local.h"

/* Values of more blocks are freed in steps, outside the request that gives them up. */
enum { RELEASE_AT_ONCE_MAX = 64 };

const struct type_ops *const value_types[TYPE__COUNT] = {
#define TYPE(number, id, folder, ...) &folder##_value,
#include "types/types.def"
#undef TYPE
};

const struct value_ops *value_ops_of(uint8_t type_enc)
{
	unsigned type = type_enc >> 4, encoding = type_enc & 15;
	return type < TYPE__COUNT ? value_types[type]->encodings[encoding] : NULL;
}

static const struct value_ops *must_find(uint8_t type_enc)
{
	const struct value_ops *ops = value_ops_of(type_enc);
	BH_ASSERT(ops != NULL);
	return ops;
}

/* To the graveyard. */
static void bury(struct shard *sh, uint8_t type_enc, struct value_head *value)
{
	struct keyspace_root *root = keyspace_root_of(sh);
	tx_touch(sh, value, sizeof(*value));
	value->next = root->dead_values;
	value->type_enc = type_enc;
	tx_touch(sh, &root->dead_values, sizeof(root->dead_values) + sizeof(root->dead_values_len));
	root->dead_values = value;
	root->dead_values_len++;
}

void value_release(struct shard *sh, uint8_t type_enc, void *value)
{
	if (value == NULL)
		return;
	const struct value_ops *ops = must_find(type_enc);
	if (ops->blocks != NULL) {
		if (ops->blocks(value) > RELEASE_AT_ONCE_MAX) {
			bury(sh, type_enc, value);
			return;
		}
		while (!ops->shed(sh, value, RELEASE_AT_ONCE_MAX))
			;
	}
	arena_free(sh, value);
}

bool value_shed(struct shard *sh, struct value_head *value, unsigned blocks)
{
	return must_find(value->type_enc)->shed(sh, value, blocks);
}

void *value_copy(struct shard *sh, uint8_t type_enc, const void *value)
{
	return must_find(type_enc)->copy(sh, value);
}

void value_emit(struct shard *sh, unsigned db, const struct key *k, const struct entry *e)
{
	const struct effect base = mut_effect(EFFECT_KEY_REMOVE, db, k, e);
	must_find(e->type_enc)->emit(sh, &base, entry_value(e));
}

uint64_t value_bytes(const struct shard *sh, const struct entry *e, uint64_t samples)
{
	if (entry_is_compressed(e))
		return entry_string_length(e);
	const struct compress_ops *ops = value_compress_ops(e);
	return value_stored_bytes(sh, e, samples) +
	       (ops != NULL ? ops->saved_bytes(entry_value(e), samples) : 0);
}

uint64_t value_stored_bytes(const struct shard *sh, const struct entry *e, uint64_t samples)
{
	const void *value = entry_value(e);
	if (value == NULL)
		return 0;
	const struct value_ops *ops = must_find(e->type_enc);
	if (ops->bytes != NULL)
		return ops->bytes(sh, value, samples);
	const struct dot_array *dots = entry_dots(e);
	return arena_usable(sh, value) + (dots != NULL ? arena_usable(sh, dots) : 0);
}

uint64_t value_supply(const struct entry *e)
{
	const struct type_ops *ops = e != NULL ? value_types[entry_type(e)] : NULL;
	return ops != NULL && ops->supply != NULL ? ops->supply(e) : 0;
}
