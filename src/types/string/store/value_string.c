/* Strings in blocks of their own, for whoever treats values of all types alike. */
#include "keyspace/value-local.h"

#include "bulkhead/store/arena.h"
#include "keyspace/entry-local.h"
#include "types/string/store/fold_cell.h"

static void *copy(struct shard *sh, const void *value)
{
	const struct string_block *from = value;
	struct string_block *to = string_block_create(sh, from->len);
	to->len = from->len;
	memcpy(to->bytes, from->bytes, from->len);
	return to;
}

static bool check(struct value_check *c, const void *value, const char **ret_why)
{
	const struct string_block *block = value;
	if (!c->claim(c, block, sizeof(*block)))
		return false;
	if (block->cap > arena_usable(c->sh, block) - sizeof(*block) || block->len > block->cap)
		*ret_why = "a string is longer than its block";
	else if (block->len <= ENTRY_EMBED_MAX)
		*ret_why = "a short string has a block of its own";
	else
		return true;
	return false;
}

/* Digests and effects of strings do not depend on where the bytes lie: see keyspace_digest.c and
 * mutate.c. */
static const struct value_ops value_ops_raw = {
	.copy = copy,
	.check = check,
};

const struct type_ops string_value = {
	.encodings[ENCODING_RAW] = &value_ops_raw,
	.encodings[ENCODING_COMPRESSED] = &value_ops_raw,
	.fold = &cell_fold,
};
