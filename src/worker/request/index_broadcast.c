/* Jedis 7 sends FT.CREATE and its relatives to each primary in turn, and throws unless all answer
 * OK. The first one replicates the change before it replies, so the others would answer that the
 * index exists already, or no longer does.
 *
 * Other clients repeat FT.CREATE to find out whether the index exists, and need that error. So a
 * node accepts a command that has nothing left to do only if its result has just come from a peer,
 * and only once. */
#include "request/request.h"

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/command/drop_index.h"

/* The time for a client to visit all primaries, some of which may be slow or need a connection. */
enum { BROADCAST_MS = 10000 };

/* Returns the version of this name if it has just come from a peer, or NULL. */
static const struct library_version *arrival(const struct exec *x, enum catalog_kind kind,
					     struct arg name)
{
	const struct library_version *v = catalog_find_version(x->sh, kind, name);
	return v != NULL && v->arrived_ms != 0 && x->sh->now_ms - v->arrived_ms < BROADCAST_MS
		       ? v
		       : NULL;
}

static const struct library_version *removal(const struct exec *x, enum catalog_kind kind)
{
	const struct library_version *v = arrival(x, kind, x->argv[1]);
	return v != NULL && v->removed_ms != 0 ? v : NULL;
}

static const struct library_version *created(const struct exec *x)
{
	const struct library_version *v = arrival(x, CATALOG_INDEX, x->argv[1]);
	struct catalog_entry index;
	struct search_error error;
	if (v == NULL || catalog_find(x->sh, CATALOG_INDEX, x->argv[1], &index) == NULL)
		return NULL;
	struct schema *s = index_args_parse_create(x, &error);
	const bool is_equal = s != NULL && word_equals(index.text, s->stored);
	schema_release(s);
	return is_equal ? v : NULL;
}

static const struct library_version *altered(const struct exec *x)
{
	struct catalog_entry index;
	struct search_error error;
	if (index_args_find(x->sh, x->argv[1], &index) == NULL)
		return NULL;
	const struct library_version *v = arrival(x, CATALOG_INDEX, index.name);
	struct schema *s = v != NULL ? schema_load(index.text, &error) : NULL;
	const bool has_fields = s != NULL && schema_is_altered_by(s, x->argv + 1, x->argc - 1);
	schema_release(s);
	return has_fields ? v : NULL;
}

/* The peer's drop may have kept the keys, so a command that would delete them is not done. */
static const struct library_version *dropped(const struct exec *x)
{
	struct catalog_entry index;
	const bool keeps_keys = x->cmd->id == COMMAND_ft_drop
					? x->argc == 3 && word_is(x->argv[2], "KEEPDOCS")
					: x->argc <= 3 && !drop_index_has_option(x->argc, x->argv);
	if (!keeps_keys || index_args_find(x->sh, x->argv[1], &index) != NULL)
		return NULL;
	const struct library_version *v = removal(x, CATALOG_INDEX);
	return v != NULL ? v : removal(x, CATALOG_ALIAS);
}

static const struct library_version *aliased(const struct exec *x)
{
	struct catalog_entry index;
	if (index_args_follow(x->sh, x->argv[1], &index) == NULL ||
	    !word_equals(index.name, x->argv[2]))
		return NULL;
	return arrival(x, CATALOG_ALIAS, x->argv[1]);
}

/* Returns the peer's change that has done what the command asks for, or NULL. */
static const struct library_version *same_change(const struct exec *x)
{
	switch (x->cmd->id) {
	case COMMAND_ft_create:
		return created(x);
	case COMMAND_ft_alter:
		return altered(x);
	case COMMAND_ft_aliasadd:
		return aliased(x);
	case COMMAND_ft_aliasdel:
		return removal(x, CATALOG_ALIAS);
	case COMMAND_ft_drop:
	case COMMAND_ft_dropindex:
		return dropped(x);
	default: /* FT.ALIASUPDATE succeeds anyway */
		return NULL;
	}
}

/* Each shard notes arrivals for itself. Only those of shard 0 count, which coordinates these
 * commands outside MULTI. */
bool index_broadcast_accept(const struct exec *x, const struct settings *s)
{
	if (cluster_mode(s).has_one_role || x->sh->index != 0 || x->db != 0)
		return false;
	const struct library_version *v = same_change(x);
	if (v != NULL)
		library_version_set_arrival(x->sh, v, 0);
	return v != NULL;
}
