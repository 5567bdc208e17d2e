/* COMMAND DOCS: the documentation columns of the command table, and docs/. */
#include "bulkhead/resp/writer.h"
#include "docs/docs.h"
#include "info-local.h"

static const char *const type_names[] = {
	[ARG_KEY] = "key",          [ARG_STRING] = "string",   [ARG_INTEGER] = "integer",
	[ARG_DOUBLE] = "double",    [ARG_PATTERN] = "pattern", [ARG_UNIX_TIME] = "unix-time",
	[ARG_TOKEN] = "pure-token", [ARG_ONEOF] = "oneof",     [ARG_BLOCK] = "block",
};

static const char *const flag_names[] = { "optional", "multiple", "multiple_token" };

/* A map whose number of pairs is known when it is complete. */
struct map {
	struct buf *out;
	int resp;
	size_t at, pairs;
};

static struct map map_begin(struct buf *out, int resp)
{
	return (struct map){ .out = out, .resp = resp, .at = out->len };
}

static void map_end(const struct map *m)
{
	resp_insert_head(m->out, m->at, m->resp, '%', m->pairs);
}

static void put_name(struct map *m, const char *name)
{
	resp_write_bulk_str(m->out, name);
	m->pairs++;
}

/* A pair, unless there is no value. */
static void put_text(struct map *m, const char *name, const char *value)
{
	if (!value)
		return;
	put_name(m, name);
	resp_write_bulk_str(m->out, value);
}

/* ---- arguments ---- */

static void put_flags(struct map *m, unsigned flags)
{
	if (!flags)
		return;
	put_name(m, "flags");
	resp_write_set_head(m->out, m->resp, (size_t)__builtin_popcount(flags));
	for (unsigned i = 0; i < sizeof(flag_names) / sizeof(flag_names[0]); i++) {
		if (flags >> i & 1)
			resp_write_simple(m->out, flag_names[i]);
	}
}

static void put_args(struct map *m, const struct arg_docs *args);

static void write_arg(struct buf *out, int resp, const struct arg_docs *a)
{
	struct map m = map_begin(out, resp);
	put_text(&m, "name", a->name);
	put_text(&m, "type", type_names[a->type]);
	if (a->type == ARG_KEY || a->key_spec > 0) {
		put_name(&m, "key_spec_index");
		resp_write_int(out, a->key_spec);
	}
	put_text(&m, "token", a->token);
	put_text(&m, "since", a->since);
	put_text(&m, "deprecated_since", a->deprecated_since);
	put_flags(&m, a->flags);
	put_args(&m, a->args);
	map_end(&m);
}

static void put_args(struct map *m, const struct arg_docs *args)
{
	size_t n = 0;
	if (!args)
		return;
	put_name(m, "arguments");
	while (args[n].name)
		n++;
	resp_write_array_head(m->out, n);
	for (size_t i = 0; i < n; i++)
		write_arg(m->out, m->resp, &args[i]);
}

/* ---- commands ---- */

static void put_doc_flags(struct map *m, const struct command_docs *d)
{
	bool is_deprecated = d->deprecated_since != NULL;
	if (!is_deprecated && !d->is_system)
		return;
	put_name(m, "doc_flags");
	resp_write_set_head(m->out, m->resp, (size_t)is_deprecated + d->is_system);
	if (is_deprecated)
		resp_write_simple(m->out, "deprecated");
	if (d->is_system)
		resp_write_simple(m->out, "syscmd");
}

static void put_history(struct map *m, const struct change_docs *history)
{
	size_t n = 0;
	if (!history)
		return;
	put_name(m, "history");
	while (history[n].since)
		n++;
	resp_write_set_head(m->out, m->resp, n);
	for (size_t i = 0; i < n; i++) {
		resp_write_array_head(m->out, 2);
		resp_write_bulk_str(m->out, history[i].since);
		resp_write_bulk_str(m->out, history[i].text);
	}
}

static void write_docs(struct buf *out, int resp, const struct command *cmd);

static void put_subcommands(struct map *m, const struct command *cmd)
{
	struct map subs = map_begin(m->out, m->resp);
	for (unsigned id = 0; id < COMMAND__COUNT; id++) {
		if (command_table[id].parent != cmd->id)
			continue;
		if (subs.pairs == 0) {
			put_name(m, "subcommands");
			subs.at = m->out->len;
		}
		write_docs(m->out, m->resp, &command_table[id]);
		subs.pairs++;
	}
	if (subs.pairs > 0)
		map_end(&subs);
}

/* Name and description: a pair of a map. */
static void write_docs(struct buf *out, int resp, const struct command *cmd)
{
	const struct command_docs *d = command_docs(cmd);
	resp_write_bulk_str(out, cmd->name);
	struct map m = map_begin(out, resp);
	put_text(&m, "summary", cmd->summary);
	put_text(&m, "since", cmd->since);
	put_text(&m, "group", cmd->group);
	put_text(&m, "complexity", cmd->complexity);
	put_doc_flags(&m, d);
	put_text(&m, "deprecated_since", d->deprecated_since);
	put_text(&m, "replaced_by", d->replaced_by);
	put_history(&m, d->history);
	put_args(&m, d->args);
	put_subcommands(&m, cmd);
	map_end(&m);
}

const char *query_command_docs(const struct query *q)
{
	const size_t at = q->out->len;
	struct map m = map_begin(q->out, q->resp);
	for (unsigned id = 0; q->argc == 2 && id < COMMAND__COUNT; id++) {
		const struct command *cmd = &command_table[id];
		if (cmd->parent >= 0 || (cmd->flags & CMD_INTERNAL) || command_is_disabled(cmd) ||
		    !query_offers(q, cmd))
			continue;
		write_docs(m.out, q->resp, cmd);
		m.pairs++;
	}
	for (uint32_t i = 2; i < q->argc; i++) {
		if (q->out->len - at > QUERY_REPLY_MAX) {
			q->out->len = at;
			return ERR_QUERY_TOO_LONG;
		}
		const struct command *cmd =
			command_by_current_name((const char *)q->argv[i].ptr, q->argv[i].len);
		if (!query_offers(q, cmd))
			continue;
		write_docs(m.out, q->resp, cmd);
		m.pairs++;
	}
	map_end(&m);
	return NULL;
}
