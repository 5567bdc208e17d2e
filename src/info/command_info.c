/* COMMAND: what the command table says about commands. */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/command/acl.h"
#include "bulkhead/command/modules.h"
#include "bulkhead/resp/writer.h"
#include "docs/docs.h"
#include "info-local.h"

enum { SPEC_KEYS_MAX = 8, SPEC_ARGS_MAX = 8 };

struct word {
	uint32_t bit;
	const char *text;
};

static const struct word flag_words[] = {
	{ CMD_WRITE, "write" },
	{ CMD_READONLY, "readonly" },
	{ CMD_DENYOOM, "denyoom" },
	{ CMD_ADMIN, "admin" },
	{ CMD_PUBSUB, "pubsub" },
	{ CMD_NOSCRIPT, "noscript" },
	{ CMD_BLOCKING, "blocking" },
	{ CMD_LOADING, "loading" },
	{ CMD_STALE, "stale" },
	{ CMD_SKIP_MONITOR, "skip_monitor" },
	{ CMD_SKIP_SLOWLOG, "skip_slowlog" },
	{ CMD_ASKING, "asking" },
	{ CMD_FAST, "fast" },
	{ CMD_NO_AUTH, "no_auth" },
	{ CMD_NO_ASYNC_LOADING, "no_async_loading" },
	{ CMD_NO_MANDATORY_KEYS, "no_mandatory_keys" },
	{ CMD_NO_MULTI, "no_multi" },
	{ CMD_MOVABLEKEYS, "movablekeys" },
	{ CMD_ALLOW_BUSY, "allow_busy" },
	{ 0, NULL },
};

static const struct word key_words[] = {
	{ KEY_RO, "RO" },
	{ KEY_RW, "RW" },
	{ KEY_OW, "OW" },
	{ KEY_RM, "RM" },
	{ KEY_ACCESS, "access" },
	{ KEY_UPDATE, "update" },
	{ KEY_INSERT, "insert" },
	{ KEY_DELETE, "delete" },
	{ KEY_NOT_KEY, "not_key" },
	{ KEY_INCOMPLETE, "incomplete" },
	{ KEY_VARIABLE, "variable_flags" },
	{ 0, NULL },
};

static void write_words(struct buf *out, int resp, const struct word *words, uint32_t bits)
{
	size_t n = 0, at = out->len;
	for (; words->text; words++) {
		if (bits & words->bit) {
			resp_write_simple(out, words->text);
			n++;
		}
	}
	resp_insert_head(out, at, resp, '~', n);
}

static void write_categories(struct buf *out, int resp, uint32_t categories)
{
	size_t n = 0, at = out->len;
	for (unsigned i = 0; i < ACL_CATEGORIES; i++) {
		char name[32];
		if (!(categories >> i & 1))
			continue;
		snprintf(name, sizeof(name), "@%s", acl_category_names[i]);
		resp_write_simple(out, name);
		n++;
	}
	resp_insert_head(out, at, resp, '~', n);
}

/* ---- key specifications ---- */

struct key_spec {
	int first; /* the first key, or where the search for `word` starts */
	int last;  /* relative to the first key, or negative from the end */
	int step;
	int limit; /* 2: only the first half of the range are keys; 0: all */
	uint32_t flags;
	const char *notes; /* or NULL */
	const char *word;  /* the keys follow it; or NULL */
	bool is_counted;   /* `first` is the number of keys, which follow it */
	bool is_unknown;   /* the command line does not tell where the keys are */
};

static void write_number(struct buf *out, const char *name, int value)
{
	resp_write_bulk_str(out, name);
	resp_write_int(out, value);
}

/* Begins one of the two steps that find keys. Its parameters follow, as so many pairs. */
static void begin_step(struct buf *out, int resp, const char *name, const char *type, size_t pairs)
{
	resp_write_bulk_str(out, name);
	resp_write_map_head(out, resp, 2);
	resp_write_bulk_str(out, "type");
	resp_write_bulk_str(out, type);
	resp_write_bulk_str(out, "spec");
	resp_write_map_head(out, resp, pairs);
}

static void write_begin_search(struct buf *out, int resp, const struct key_spec *spec)
{
	if (spec->is_unknown) {
		begin_step(out, resp, "begin_search", "unknown", 0);
	} else if (spec->word) {
		begin_step(out, resp, "begin_search", "keyword", 2);
		resp_write_bulk_str(out, "keyword");
		resp_write_bulk_str(out, spec->word);
		write_number(out, "startfrom", spec->first);
	} else {
		begin_step(out, resp, "begin_search", "index", 1);
		write_number(out, "index", spec->first);
	}
}

static void write_find_keys(struct buf *out, int resp, const struct key_spec *spec)
{
	if (spec->is_unknown) {
		begin_step(out, resp, "find_keys", "unknown", 0);
	} else if (spec->is_counted) {
		begin_step(out, resp, "find_keys", "keynum", 3);
		write_number(out, "keynumidx", 0);
		write_number(out, "firstkey", 1);
		write_number(out, "keystep", spec->step);
	} else {
		begin_step(out, resp, "find_keys", "range", 3);
		write_number(out, "lastkey", spec->last);
		write_number(out, "keystep", spec->step);
		write_number(out, "limit", spec->limit);
	}
}

static void write_spec(struct buf *out, int resp, const struct key_spec *spec)
{
	resp_write_map_head(out, resp, spec->notes ? 4 : 3);
	if (spec->notes) {
		resp_write_bulk_str(out, "notes");
		resp_write_bulk_str(out, spec->notes);
	}
	resp_write_bulk_str(out, "flags");
	write_words(out, resp, key_words, spec->flags);
	write_begin_search(out, resp, spec);
	write_find_keys(out, resp, spec);
}

/* The keys of a command line of `argc` words that are all the same. */
static unsigned keys_of_words(const struct command *cmd, uint32_t argc, const char *word,
			      struct key_ref keys[SPEC_KEYS_MAX])
{
	struct arg line[SPEC_ARGS_MAX];
	for (unsigned i = 0; i < SPEC_ARGS_MAX; i++)
		line[i] = arg_of_text(word);
	int n = argc <= SPEC_ARGS_MAX ? command_keys(cmd, argc, line, keys, SPEC_KEYS_MAX) : 0;
	return n < 0 ? 0 : n > SPEC_KEYS_MAX ? SPEC_KEYS_MAX : (unsigned)n;
}

/* A target, and as many keys behind it as the next word says (ZUNIONSTORE). */
static void write_target_and_counted(struct buf *out, int resp, const struct key_ref keys[2])
{
	const struct key_spec target = { .first = (int)keys[0].index,
					 .step = 1,
					 .flags = keys[0].flags };
	const struct key_spec counted = { .first = (int)keys[0].index + 1,
					  .step = 1,
					  .flags = keys[1].flags,
					  .is_counted = true };
	resp_write_set_head(out, resp, 2);
	write_spec(out, resp, &target);
	write_spec(out, resp, &counted);
}

/* Keys that are used in different ways (RENAME) have a specification each: the finder tells, asked
 * with a shortest command line. If two words more make two keys more (BITOP), these and the key in
 * front of them, if it is used alike, stand for all keys up to the end. */
static void write_spec_per_key(struct buf *out, int resp, const struct command *cmd)
{
	struct key_ref keys[SPEC_KEYS_MAX];
	uint32_t argc = (uint32_t)(cmd->arity < 0 ? -cmd->arity : cmd->arity);
	unsigned n = keys_of_words(cmd, argc, "", keys);
	if (n == 0 && keys_of_words(cmd, argc, "1", keys) == 2) {
		write_target_and_counted(out, resp, keys);
		return;
	}
	bool is_open = cmd->arity < 0 && keys_of_words(cmd, argc + 2, "", keys) == n + 2;
	if (is_open && (n == 0 || keys[n - 1].flags != keys[n].flags))
		n++;
	resp_write_set_head(out, resp, n);
	for (unsigned i = 0; i < n; i++) {
		struct key_spec spec = { .first = (int)keys[i].index,
					 .last = is_open && i == n - 1 ? -1 : 0,
					 .step = 1,
					 .flags = keys[i].flags };
		write_spec(out, resp, &spec);
	}
}

/* Keys behind a word. */
static void write_word_specs(struct buf *out, int resp, const struct command *cmd)
{
	const struct command_docs *docs = command_docs(cmd);
	const struct key_spec fixed = { .first = cmd->first_key,
					.step = 1,
					.flags = cmd->key_flags };
	struct key_spec behind = { .word = docs->key_word,
				   .first = docs->key_from,
				   .last = -1,
				   .step = 1,
				   .flags = cmd->key_flags };

	if (cmd->first_key == 0) { /* XREAD … STREAMS */
		behind.limit = 2;
		resp_write_set_head(out, resp, 1);
		write_spec(out, resp, &behind);
	} else if (!docs->key_word_too) { /* MIGRATE … KEYS */
		behind.flags |= KEY_INCOMPLETE;
		resp_write_set_head(out, resp, 2);
		write_spec(out, resp, &fixed);
		write_spec(out, resp, &behind);
	} else { /* GEORADIUS … STORE or STOREDIST */
		behind.last = 0;
		behind.flags = KEY_OW | KEY_UPDATE;
		resp_write_set_head(out, resp, 3);
		write_spec(out, resp, &fixed);
		write_spec(out, resp, &behind);
		behind.word = docs->key_word_too;
		write_spec(out, resp, &behind);
	}
}

/* The key at its fixed position, and those that are somewhere (SORT). */
static void write_unknown_specs(struct buf *out, int resp, const struct command *cmd)
{
	const struct unknown_keys *keys = command_docs(cmd)->unknown_keys;
	const struct key_spec fixed = { .first = cmd->first_key,
					.step = 1,
					.flags = cmd->key_flags };
	size_t n = 0;
	while (keys[n].notes)
		n++;
	resp_write_set_head(out, resp, n + 1);
	write_spec(out, resp, &fixed);
	for (size_t i = 0; i < n; i++) {
		const struct key_spec unknown = { .is_unknown = true,
						  .flags = keys[i].flags,
						  .notes = keys[i].notes };
		write_spec(out, resp, &unknown);
	}
}

static void write_specs(struct buf *out, int resp, const struct command *cmd)
{
	if (cmd->first_key == 0 && !cmd->find_keys) {
		resp_write_set_head(out, resp, 0);
		return;
	}
	if (command_docs(cmd)->key_word) {
		write_word_specs(out, resp, cmd);
		return;
	}
	if (command_docs(cmd)->unknown_keys) {
		write_unknown_specs(out, resp, cmd);
		return;
	}
	/* Without a fixed position there is a number of keys before them. */
	if (cmd->first_key == 0) {
		int step = command_docs(cmd)->key_step, first = command_docs(cmd)->key_from;
		if (first == 0)
			first = cmd->where == RUN_SCRIPT ? 2 : 1;
		const struct key_spec counted = { .first = first,
						  .step = step ? step : 1,
						  .flags = cmd->key_flags,
						  .notes = command_docs(cmd)->key_notes,
						  .is_counted = true };
		resp_write_set_head(out, resp, 1);
		write_spec(out, resp, &counted);
		return;
	}
	/* A finder that only looks at options leaves the position fixed. */
	if (cmd->find_keys && !(cmd->key_flags & KEY_VARIABLE)) {
		write_spec_per_key(out, resp, cmd);
		return;
	}
	struct key_spec spec = {
		.first = cmd->first_key,
		.last = cmd->last_key < 0 ? cmd->last_key : cmd->last_key - cmd->first_key,
		.step = cmd->key_step,
		.flags = cmd->key_flags,
		.notes = command_docs(cmd)->key_notes,
	};
	resp_write_set_head(out, resp, 1);
	write_spec(out, resp, &spec);
}

/* ---- COMMAND, COMMAND INFO ---- */

static void write_info(struct buf *out, int resp, const struct command *cmd);

static void write_subcommands(struct buf *out, int resp, const struct command *cmd)
{
	size_t n = 0, at = out->len;
	for (unsigned id = 0; id < COMMAND__COUNT; id++) {
		if (command_table[id].parent == cmd->id) {
			write_info(out, resp, &command_table[id]);
			n++;
		}
	}
	resp_insert_head(out, at, resp, '~', n);
}

static void write_tips(struct buf *out, int resp, const char *const *tips)
{
	size_t n = 0;
	while (tips && tips[n])
		n++;
	resp_write_set_head(out, resp, n);
	for (size_t i = 0; i < n; i++)
		resp_write_bulk_str(out, tips[i]);
}

static void write_info(struct buf *out, int resp, const struct command *cmd)
{
	resp_write_array_head(out, 10);
	resp_write_bulk_str(out, cmd->name);
	resp_write_int(out, cmd->arity);
	write_words(out, resp, flag_words, cmd->flags);
	resp_write_int(out, cmd->first_key);
	resp_write_int(out, cmd->last_key);
	resp_write_int(out, cmd->key_step);
	write_categories(out, resp, cmd->acl);
	write_tips(out, resp, command_docs(cmd)->tips);
	write_specs(out, resp, cmd);
	write_subcommands(out, resp, cmd);
}

static bool is_top_level(const struct query *q, const struct command *cmd)
{
	return cmd->parent < 0 && !(cmd->flags & CMD_INTERNAL) && !command_is_disabled(cmd) &&
	       query_offers(q, cmd);
}

const char *query_command(const struct query *q)
{
	struct buf *out = q->out;
	size_t n = 0, at = out->len;
	for (unsigned id = 0; id < COMMAND__COUNT; id++) {
		if (is_top_level(q, &command_table[id])) {
			write_info(out, q->resp, &command_table[id]);
			n++;
		}
	}
	resp_insert_head(out, at, q->resp, '*', n);
	return NULL;
}

const char *query_command_info(const struct query *q)
{
	if (q->argc == 2)
		return query_command(q);
	struct buf *out = q->out;
	const size_t at = out->len;
	resp_write_array_head(out, q->argc - 2);
	for (uint32_t i = 2; i < q->argc; i++) {
		if (out->len - at > QUERY_REPLY_MAX) {
			out->len = at;
			return ERR_QUERY_TOO_LONG;
		}
		const struct command *cmd =
			command_by_current_name((const char *)q->argv[i].ptr, q->argv[i].len);
		if (query_offers(q, cmd))
			write_info(out, q->resp, cmd);
		else
			resp_write_nil(out, q->resp);
	}
	return NULL;
}

/* ---- COUNT, LIST ---- */

const char *query_command_count(const struct query *q)
{
	int64_t n = 0;
	for (unsigned id = 0; id < COMMAND__COUNT; id++)
		n += is_top_level(q, &command_table[id]);
	resp_write_int(q->out, n);
	return NULL;
}

enum list_filter { LIST_ALL, LIST_MODULE, LIST_ACLCAT, LIST_PATTERN };

static bool is_in_category(const struct command *cmd, const struct arg *category)
{
	for (unsigned i = 0; i < ACL_CATEGORIES; i++) {
		if ((cmd->acl >> i & 1) && arg_is(category, acl_category_names[i]))
			return true;
	}
	return false;
}

static bool is_in_module(const struct command *cmd, const struct arg *module)
{
	const char *name = modules_name_of(cmd);
	return name && arg_equals(module, name);
}

static bool is_listed(const struct command *cmd, enum list_filter filter, const struct arg *value,
		      const struct glob *pattern)
{
	if (cmd->flags & CMD_INTERNAL)
		return false;
	switch (filter) {
	case LIST_ALL:
		return true;
	case LIST_MODULE:
		return is_in_module(cmd, value);
	case LIST_ACLCAT:
		return is_in_category(cmd, value);
	case LIST_PATTERN:
		return glob_matches(pattern, cmd->name, strlen(cmd->name));
	}
	return false;
}

const char *query_command_list(const struct query *q)
{
	enum list_filter filter = LIST_ALL;
	if (q->argc == 5 && arg_is(&q->argv[2], "filterby")) {
		filter = arg_is(&q->argv[3], "module")    ? LIST_MODULE
			 : arg_is(&q->argv[3], "aclcat")  ? LIST_ACLCAT
			 : arg_is(&q->argv[3], "pattern") ? LIST_PATTERN
							  : LIST_ALL;
	}
	if (q->argc != 2 && filter == LIST_ALL)
		return "ERR syntax error";
	struct glob pattern = { 0 };
	if (filter == LIST_PATTERN)
		glob_init(&pattern, q->argv[4].ptr, q->argv[4].len, true);
	struct buf *out = q->out;
	size_t n = 0, at = out->len;
	for (unsigned id = 0; id < COMMAND__COUNT; id++) {
		const struct command *cmd = &command_table[id];
		if (!command_is_disabled(cmd) && query_offers(q, cmd) &&
		    is_listed(cmd, filter, q->argc == 5 ? &q->argv[4] : NULL, &pattern)) {
			resp_write_bulk_str(out, cmd->name);
			n++;
		}
	}
	glob_fini(&pattern);
	resp_insert_head(out, at, q->resp, filter == LIST_ALL ? '~' : '*', n);
	return NULL;
}

/* ---- GETKEYS, GETKEYSANDFLAGS ---- */

static void write_keys(const struct query *q, const struct key_ref *keys, int n, bool with_flags)
{
	resp_write_array_head(q->out, (size_t)n);
	for (int i = 0; i < n; i++) {
		const struct arg *key = &q->argv[2 + keys[i].index];
		if (with_flags)
			resp_write_array_head(q->out, 2);
		resp_write_bulk(q->out, key->ptr, key->len);
		if (with_flags)
			write_words(q->out, q->resp, key_words, keys[i].flags);
	}
}

/* The keys of the command line in argv[2…]. */
static const char *reply_keys(const struct query *q, bool with_flags)
{
	const char *error = NULL, *no_keys = "ERR The command has no key arguments";
	bool unknown_sub = false;
	const struct command *cmd = command_find(q->argc - 2, q->argv + 2, &unknown_sub);
	if (!query_offers(q, cmd) || unknown_sub)
		return "ERR Invalid command specified";
	if ((cmd->first_key == 0 && !cmd->find_keys) || (cmd->key_flags & KEY_NOT_KEY))
		return no_keys;
	if (!command_arity_ok(cmd, q->argc - 2))
		return "ERR Invalid number of arguments specified for command";
	struct key_ref *keys = mem_alloc(q->argc * sizeof(*keys));
	int n = command_keys(cmd, q->argc - 2, q->argv + 2, keys, q->argc);
	if (n <= 0 && (cmd->flags & CMD_NO_MANDATORY_KEYS))
		write_keys(q, keys, 0, with_flags);
	else if (n <= 0 || (uint32_t)n > q->argc)
		error = n == 0 ? no_keys : "ERR Invalid arguments specified for command";
	else
		write_keys(q, keys, n, with_flags);
	mem_free(keys);
	return error;
}

const char *query_command_getkeys(const struct query *q)
{
	return reply_keys(q, false);
}

const char *query_command_getkeysandflags(const struct query *q)
{
	return reply_keys(q, true);
}
