#include "request/request.h"

#include "bulkhead/base/scratch.h"

const struct library *index_args_follow(const struct shard *sh, struct arg alias,
					struct catalog_entry *ret)
{
	struct catalog_entry entry;
	if (catalog_find(sh, CATALOG_ALIAS, alias, &entry) == NULL)
		return NULL;
	return catalog_find(sh, CATALOG_INDEX, entry.text, ret);
}

const struct library *index_args_find(const struct shard *sh, struct arg name,
				      struct catalog_entry *ret)
{
	const struct library *lib = catalog_find(sh, CATALOG_INDEX, name, ret);
	return lib != NULL ? lib : index_args_follow(sh, name, ret);
}

bool index_args_replaces(const struct exec *x)
{
	return word_is(x->argv[2], "_REPLACE");
}

bool index_args_may_exist(const struct exec *x)
{
	return index_args_replaces(x) || word_is(x->argv[2], "_IFNX");
}

struct schema *index_args_parse_create(const struct exec *x, struct search_error *error)
{
	static struct scratch_buf memory;
	const uint32_t skipped = index_args_may_exist(x);
	struct buf *words = scratch_buffer(&memory);
	buf_append(words, &x->argv[1], sizeof(*x->argv));
	buf_append(words, &x->argv[2 + skipped], (x->argc - 2 - skipped) * sizeof(*x->argv));
	return schema_create((const void *)words->data, x->argc - 1 - skipped, error);
}
