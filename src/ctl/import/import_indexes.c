/* Search indexes and their aliases. Those of an RDB file are created after its keys, so that
 * indexing does not slow the import. */
#include "import/import-local.h"

#include <stdio.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/command/table.h"
#include "bulkhead/rdb/indexes.h"
#include "bulkhead/search/schema/portable.h"

enum { NAME_BYTES = 200, HELD_BYTES_MAX = 64 << 20, INDEXED_DB = 0 };

struct import_index {
	struct import_index *next;
	struct schema *schema;
	struct buf aliases; /* the names of a document's items */
};

static void lose(struct import *im, const char *kind, struct arg name, const char *why)
{
	char quoted[4 * NAME_BYTES + 8], what[sizeof(quoted) + 64];

	losses_quote(quoted, sizeof(quoted), name.ptr, name.len, NAME_BYTES);
	snprintf(what, sizeof(what), "%s %s", kind, quoted);
	losses_add_named(&im->losses, what, why);
}

void import_write_command(struct import *im, const char *name, const struct arg *args,
			  uint32_t count)
{
	(void)client_begin(im->server, name, count);
	for (uint32_t i = 0; i < count; i++)
		resp_write_bulk(&im->server->out, args[i].ptr, args[i].len);
}

/* Writes FT.CREATE. `option`, unless NULL, says what to do if the index exists. */
static void write_create(struct import *im, const char *option, const struct arg *args,
			 uint32_t count)
{
	struct buf *out = client_begin(im->server, "FT.CREATE", (uint64_t)count + (option != NULL));

	for (uint32_t i = 0; i < count; i++) {
		resp_write_bulk(out, args[i].ptr, args[i].len);
		if (i == 0 && option != NULL)
			resp_write_bulk_str(out, option);
	}
}

/* ---- files ---- */

/* Takes over the schema, or reports why there is none. */
static void hold_index(struct import *im, struct arg name, struct schema *schema, const char *why)
{
	im->is_index_held = schema != NULL;
	if (schema == NULL) {
		lose(im, "search index", name, why);
		return;
	}
	if (im->held_index_bytes > HELD_BYTES_MAX)
		import_indexes_create(im);
	struct import_index *index = mem_alloc(sizeof(*index));

	*index = (struct import_index){ .next = im->held_indexes, .schema = schema };
	im->held_indexes = index;
	im->held_index_bytes += sizeof(*schema) + schema->stored.len;
}

static void take_index(void *arg, const struct arg *words, uint32_t count, bool has_synonyms)
{
	struct import *im = arg;
	struct search_error error = { "" };

	hold_index(im, words[0], schema_create(words, count, &error), error.text);
	if (im->is_index_held && has_synonyms)
		lose(im, "the synonyms of search index", words[0], "synonyms are not supported");
}

static void take_alias(void *arg, struct arg alias)
{
	struct import *im = arg;

	if (!im->is_index_held || im->held_indexes == NULL) {
		lose(im, "search alias", alias, "its index was not imported");
	} else if (im->held_indexes->aliases.len > HELD_BYTES_MAX) {
		lose(im, "search alias", alias, "its index has too many aliases");
	} else {
		document_append(&im->held_indexes->aliases,
				&(struct document_item){ .name = alias });
		im->held_index_bytes += alias.len;
	}
}

void import_indexes_fact(struct import *im, const struct rdb_file *f)
{
	const struct arg name = word_of_buf(&f->name), text = word_of_buf(&f->text);
	struct search_error error = { "" };

	if (import_wants_db(im, INDEXED_DB) && word_equals(name, word_of(RDB_AUX_INDEX)))
		hold_index(im, text, schema_load_portable(text, &error), error.text);
	if (import_wants_db(im, INDEXED_DB) && word_equals(name, word_of(RDB_AUX_ALIAS)))
		take_alias(im, text);
}

void import_indexes_module(struct import *im, const struct rdb_file *f)
{
	if (!import_wants_db(im, INDEXED_DB) &&
	    word_equals(word_of_buf(&f->text), word_of(RDB_MODULE_INDEXES)))
		return;
	const char *why =
		rdb_file_indexes(f, &(struct rdb_index_visitor){ take_index, take_alias, im });

	if (why != NULL)
		lose(im, "auxiliary data of the module", word_of_buf(&f->text), why);
}

/* Sends what was written. Returns false with the reason if the reply is an error. */
static bool await_reply(struct client *c, struct search_error *error)
{
	client_sent(c, ABOUT_ANSWER, 0, c->applied, NULL, 0);
	client_finish(c);
	return !client_error(c) || search_fail(error, "%s", client_error(c));
}

static bool call(struct import *im, const char *name, const struct arg *args, uint32_t count,
		 struct search_error *error)
{
	import_write_command(im, name, args, count);
	return await_reply(im->server, error);
}

static void create_index(struct import *im, const struct import_index *index)
{
	const struct schema *s = index->schema;
	struct search_error error;
	struct document_item alias;

	write_create(im, im->replaces ? "_REPLACE" : NULL, s->words, s->word_count);
	const bool is_created = await_reply(im->server, &error);

	if (!is_created)
		lose(im, "search index", s->name, error.text);
	im->indexes += is_created;
	for (struct arg rest = word_of_buf(&index->aliases); document_next(&rest, &alias);) {
		const struct arg args[] = { alias.name, s->name };

		if (!is_created)
			lose(im, "search alias", alias.name, "its index was not imported");
		else if (!call(im, im->replaces ? "FT.ALIASUPDATE" : "FT.ALIASADD", args, 2,
			       &error))
			lose(im, "search alias", alias.name, error.text);
	}
}

void import_indexes_create(struct import *im)
{
	const char *why;

	for (const struct import_index *index = im->held_indexes; index; index = index->next) {
		import_strings_flush(im);
		if (!im->server->failure[0] && import_select(im, INDEXED_DB, &why))
			create_index(im, index);
	}
	import_indexes_discard(im);
}

void import_indexes_discard(struct import *im)
{
	for (struct import_index *index; (index = im->held_indexes) != NULL; mem_free(index)) {
		im->held_indexes = index->next;
		schema_release(index->schema);
		buf_free(&index->aliases);
	}
	im->held_index_bytes = 0;
}

/* ---- replication and append-only files ---- */

/* Returns the command that an internal name of RediSearch stands for, or NULL. Redis 8 and the
 * cluster builds of RediSearch 2 put an underscore before each name, also before a public one. */
static const struct command *public_command(const struct import_request *c)
{
	static const struct {
		const char *name;
		enum command_id id;
	} forms[] = {
		{ "FT._CREATEIFNX", COMMAND_ft_create },
		{ "FT._ALTERIFNX", COMMAND_ft_alter },
		{ "FT._DROPINDEXIFX", COMMAND_ft_dropindex },
		{ "FT._DROPIFX", COMMAND_ft_drop },
		{ "FT._ALIASADDIFNX", COMMAND_ft_aliasupdate },
		{ "FT._ALIASDELIFX", COMMAND_ft_aliasdel },
	};
	const char *text = c->bytes + c->arg[0].at;
	const bool has_underscore = c->arg[0].len > 0 && text[0] == '_';
	const struct arg name = { (const uint8_t *)text + has_underscore,
				  (uint32_t)c->arg[0].len - has_underscore };

	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
		if (word_is(name, forms[i].name))
			return &command_table[forms[i].id];
	}
	const struct command *cmd = has_underscore ? command_by_name(text + 1, name.len) : NULL;

	return cmd != NULL && (cmd->traits & TRAIT_DEFINES) ? cmd : NULL;
}

struct arg *import_split_request(const struct import_request *c)
{
	struct arg *args = mem_calloc(c->argc - 1, sizeof(*args));
	size_t at = c->arg[0].at + c->arg[0].len + 2;
	struct resp_head head = { 0 };

	for (uint64_t i = 0; i + 1 < c->argc; i++) {
		(void)resp_read_head(c->bytes + at, c->len - at, &head);
		args[i] = (struct arg){ (const uint8_t *)c->bytes + at + head.bytes,
					(uint32_t)head.value };
		at += head.bytes + args[i].len + 2;
	}
	return args;
}

/* The server's own refusal would not name the index if it came in the reply to EXEC. */
static bool check_definition(struct import *im, const struct arg *args, uint32_t count)
{
	struct search_error error;
	struct schema *schema = schema_create(args, count, &error);

	if (schema == NULL) {
		lose(im, "search index", args[0], error.text);
		return false;
	}
	schema_release(schema);
	return true;
}

enum import_rewrite import_indexes_rewrite(struct import *im, const struct import_request *c)
{
	const struct command *cmd = public_command(c);

	if (cmd == NULL || c->argc < 2)
		return IMPORT_REWRITE_NONE;
	struct arg *args = import_split_request(c);
	const uint32_t count = (uint32_t)c->argc - 1;
	const bool creates = cmd->id == COMMAND_ft_create;
	const bool drops = cmd->id == COMMAND_ft_dropindex || cmd->id == COMMAND_ft_drop;
	const bool is_good = !creates || check_definition(im, args, count);

	/* If documents go with the index, the source sends their deletions too. */
	if (drops && import_is_arg(c, 2, "_FORCEKEEPDOCS"))
		import_write_command(im, "FT.DROPINDEX", args, 1);
	else if (!creates)
		import_write_command(im, cmd->name, args, count);
	else if (is_good)
		write_create(im, im->replaces ? "_REPLACE" : "_IFNX", args, count);
	mem_free(args);
	return is_good ? IMPORT_REWRITE_WRITTEN : IMPORT_REWRITE_OMITTED;
}
