/* The indexes that the arguments of an FT command name or define. */
#ifndef BULKHEAD_WORKER_REQUEST_INDEX_ARGS_H
#define BULKHEAD_WORKER_REQUEST_INDEX_ARGS_H

#include "bulkhead/search/changes/source.h"
#include "bulkhead/command/exec.h"
#include "bulkhead/command/script_store.h"

/* Returns the index of an alias, or NULL. An alias whose index is gone counts as absent. Concurrent
 * changes on two nodes can leave one. */
const struct library *index_args_follow(const struct shard *sh, struct arg alias,
					struct catalog_entry *ret);
/* Returns the index with this name or alias, or NULL. */
const struct library *index_args_find(const struct shard *sh, struct arg name,
				      struct catalog_entry *ret);

/* An import puts _IFNX or _REPLACE after the name in FT.CREATE. With either, an index with the same
 * definition stays as it is. With _REPLACE, a different one is replaced and keeps its aliases. */
bool index_args_may_exist(const struct exec *x);
bool index_args_replaces(const struct exec *x);

/* Returns the definition in FT.CREATE, which the caller releases; or NULL and `error`. */
struct schema *index_args_parse_create(const struct exec *x, struct search_error *error);

#endif
