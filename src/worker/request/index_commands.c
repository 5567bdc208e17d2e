/* A coordinator checks each command, and changes the definitions on all shards in one transaction.
 * None of them needs the search process. Clients match the error texts that have no code. */
#include "request/request.h"

#include "bulkhead/base/cluster_mode.h"
#include "bulkhead/base/scratch.h"
#include "bulkhead/command/drop_index.h"
#include "bulkhead/command/run.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/replicated.h"

static const struct settings *settings;

/* The index that the running command names. It is static, because a transaction that runs out of
 * space leaves its handler by longjmp(). */
static struct {
	const struct library *library;
	struct catalog_entry entry;
	struct schema *schema; /* NULL if this program cannot read it */
} named;

static bool fail(struct exec *x, const char *error)
{
	exec_error(x, error);
	return false;
}

/* ---- checks ---- */

static const char *why_unavailable(void)
{
#ifdef BH_SEARCH
	if (!cluster_mode(settings).has_all_keys)
		return "ERR search is not available with a replication-factor, because no node has "
		       "all keys";
	return NULL;
#else
	return "ERR this server was built without search";
#endif
}

/* Sets `named` to the index with this name or alias. */
static bool open_index(struct exec *x, struct arg name, const char *error_if_absent)
{
	struct search_error error;
	named.library = index_args_find(x->sh, name, &named.entry);
	if (named.library == NULL)
		return fail(x, error_if_absent);
	schema_release(named.schema);
	named.schema = schema_load(named.entry.text, &error);
	return true;
}

/* ---- changes on all shards ---- */

static bool store(struct exec *x, const struct catalog_entry *entry)
{
	static struct scratch_buf memory;
	const struct scripts *all = scripts_of(x->sh);
	struct catalog_entry old;
	if (why_unavailable() != NULL)
		return fail(x, why_unavailable());
	if (all->index_count + all->alias_count >= CATALOG_ENTRIES_MAX &&
	    catalog_find(x->sh, entry->kind, entry->name, &old) == NULL) {
		exec_errorf(x, "ERR there can be at most %d indexes and aliases",
			    CATALOG_ENTRIES_MAX);
		return false;
	}
	struct buf *data = scratch_buffer(&memory);
	const uint32_t name_len = catalog_encode(entry, data);
	if (!scripts_fit_share(x->sh, data->len))
		return fail(
			x, "OOM scripts and index definitions have used their part of node-memory");
	const struct library_head head = { name_len, (uint32_t)data->len - name_len, 0 };
	const struct arg argv[] = { word_of("shard_function_put"),
				    { (const uint8_t *)&head, sizeof(head) },
				    { (const uint8_t *)data->data, (uint32_t)data->len } };
	return command_run_or_abort(x, COMMAND_shard_function_put, 3, argv);
}

static bool remove_entry(struct exec *x, const struct library *lib)
{
	const struct arg argv[] = { word_of("shard_search_remove"), { lib->data, lib->name_len } };
	return command_run_or_abort(x, COMMAND_shard_search_remove, 2, argv);
}

static bool remove_aliases(struct exec *x, struct arg index)
{
	struct catalog_entry e;
	if (scripts_of(x->sh)->alias_count == 0)
		return true;
	for (const struct library *lib = scripts_of(x->sh)->libraries, *next; lib; lib = next) {
		next = lib->next;
		if (catalog_read(lib, &e) && e.kind == CATALOG_ALIAS &&
		    word_equals(e.text, index) && !remove_entry(x, lib))
			return false;
	}
	return true;
}

/* ---- the commands: each returns true if the reply is OK ---- */

/* For SKIPINITIALSCAN. The time covers the peers' earlier writes that have not arrived yet. */
static uint64_t first_new_stamp(const struct exec *x)
{
	const uint64_t next = index_keys_next_stamp(x);
	const uint64_t by_time = tx_stamp_at(shard_steady_ms(x->sh) + 1);
	return replicated_membership(x->sh) != 0 && by_time > next ? by_time : next;
}

static bool create_index(struct exec *x)
{
	struct catalog_entry entry;
	struct search_error error;
	if (x->db != 0)
		return fail(x, "Cannot create index on db != 0");
	const bool exists = catalog_find(x->sh, CATALOG_INDEX, x->argv[1], &entry) != NULL;
	if (exists && !index_args_may_exist(x))
		return fail(x, "Index already exists");
	schema_release(named.schema);
	const struct schema *s = named.schema = index_args_parse_create(x, &error);
	if (s == NULL)
		return fail(x, error.text);
	if (exists && word_equals(entry.text, s->stored))
		return true;
	if (exists && !index_args_replaces(x)) {
		(void)search_fail(&error, "Index %.*s already exists with another definition",
				  WORD_PRINT(s->name));
		return fail(x, error.text);
	}
	entry = (struct catalog_entry){ .kind = CATALOG_INDEX, .name = s->name, .text = s->stored };
	entry.head.lineage = shard_random(x->sh);
	entry.head.first_stamp = s->options & SCHEMA_SKIPINITIALSCAN ? first_new_stamp(x) : 0;
	return store(x, &entry) && (exists || remove_aliases(x, s->name));
}

static bool alter_index(struct exec *x)
{
	static struct scratch_buf memory;
	struct search_error error = { "ERR this server cannot read the definition of the index" };
	if (!open_index(x, x->argv[1], "Unknown index name"))
		return false;
	struct schema *old = named.schema;
	struct schema *s = old ? schema_alter(old, x->argv + 1, x->argc - 1, &error) : NULL;
	if (s == NULL)
		return fail(x, error.text);
	struct catalog_entry entry = named.entry;
	struct buf *stamps = scratch_buffer(&memory);
	if (s->options & SCHEMA_SKIPINITIALSCAN) {
		const uint64_t stamp = first_new_stamp(x);
		buf_append(stamps, entry.stamps, entry.head.stamp_count * sizeof(stamp));
		for (uint32_t i = old->selection.count; i < s->selection.count; i++)
			buf_append(stamps, &stamp, sizeof(stamp));
	} else {
		entry.head.first_stamp = 0;
	}
	entry.head.stamp_count = stamps->len / sizeof(uint64_t);
	entry.stamps = (const uint8_t *)stamps->data;
	entry.text = s->stored;
	named.schema = s;
	schema_release(old);
	return store(x, &entry);
}

static bool delete_keys(struct exec *x)
{
	if (named.schema == NULL || !cluster_mode(settings).has_all_keys)
		return fail(
			x, "ERR this node cannot delete all keys of the index: drop it without DD");
	return index_keys_delete(x, &named.entry, named.schema);
}

static bool drop_index(struct exec *x)
{
	const char *option = x->cmd->id == COMMAND_ft_drop ? "KEEPDOCS" : "DD";
	if (x->argc > 3) {
		exec_errorf(x, "ERR wrong number of arguments for '%s' command", x->cmd->name);
		return false;
	}
	if (!open_index(x, x->argv[1], "Unknown Index name"))
		return false;
	if (drop_index_has_option(x->argc, x->argv) && !word_is(x->argv[2], option))
		return fail(x, "Unknown argument");
	if (drop_index_deletes_keys(x->cmd, x->argc, x->argv) && !delete_keys(x))
		return false;
	return remove_aliases(x, named.entry.name) && remove_entry(x, named.library);
}

static bool set_alias(struct exec *x)
{
	const struct arg alias = x->argv[1], index = x->argv[2];
	struct catalog_entry entry;
	if (catalog_find(x->sh, CATALOG_INDEX, index, &entry) == NULL)
		return fail(x, "Unknown index name (or name is an alias itself)");
	if (catalog_find(x->sh, CATALOG_INDEX, alias, &entry) != NULL)
		return fail(x, "Alias conflicts with an existing index name");
	if (alias.len > SCHEMA_NAME_BYTES_MAX)
		return fail(x, "ERR the alias is too long");
	const bool exists = index_args_follow(x->sh, alias, &entry) != NULL;
	if (exists && x->cmd->id == COMMAND_ft_aliasadd)
		return fail(x, "Alias already exists");
	entry = (struct catalog_entry){ .kind = CATALOG_ALIAS, .name = alias, .text = index };
	return store(x, &entry);
}

static bool delete_alias(struct exec *x)
{
	struct catalog_entry entry;
	const struct library *lib = catalog_find(x->sh, CATALOG_ALIAS, x->argv[1], &entry);
	if (lib == NULL)
		return fail(x, "Alias does not exist");
	return open_index(x, entry.text, "Alias does not exist") && remove_entry(x, lib);
}

static const struct {
	uint16_t id;
	bool (*run)(struct exec *x);
} commands[] = {
	{ COMMAND_ft_create, create_index },   { COMMAND_ft_alter, alter_index },
	{ COMMAND_ft_dropindex, drop_index },  { COMMAND_ft_drop, drop_index },
	{ COMMAND_ft_aliasadd, set_alias },    { COMMAND_ft_aliasupdate, set_alias },
	{ COMMAND_ft_aliasdel, delete_alias },
};

static void run(struct exec *x)
{
	const uint64_t shards = x->home != NULL ? x->home->shards : 1;
	size_t i = 0;
	while (commands[i].id != x->cmd->id)
		i++;
	if ((unsigned)__builtin_popcountll(shards) != x->shards) {
		x->is_foreign = true; /* of a proxy that breaks the rules */
		return;
	}
	exec_catch_up(x);
	if (x->is_aborted)
		return;
	if (x->sh->page->scripts_lost != 0)
		exec_error(x, "LOADING the shard is reloading its index definitions");
	else if (index_rights_require(x) &&
		 (index_broadcast_accept(x, settings) || commands[i].run(x)))
		resp_write_ok(x->reply);
}

void index_commands_install(const struct settings *s)
{
	settings = s;
	command_set_handler(COMMAND_shard_search_dryrun, index_rights_dry_run);
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++)
		command_set_handler(commands[i].id, run);
}
