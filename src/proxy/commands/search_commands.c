/* The FT commands that read an index, and FT.CONFIG, which is CONFIG under other names. */
#include <stdio.h>
#include <string.h>

#include "bulkhead/base/glob.h"
#include "bulkhead/base/search_options.h"
#include "bulkhead/redis_cluster/footprint.h"
#include "bulkhead/resp/writer.h"
#include "bulkhead/search/engine/cursors.h"
#include "commands.h"
#include "redirect/redirect.h"
#include "reply/reply.h"
#include "search/search.h"

/* clang-format off */
#define SEARCH(row) \
	void proxy_##row(struct client *c, uint32_t argc, const struct arg *argv) \
	{ \
		searches_run(c, COMMAND_##row, argc, argv); \
	}
SEARCH(ft_aggregate)
SEARCH(ft_explain)
SEARCH(ft_explaincli)
SEARCH(ft_hybrid)
SEARCH(ft_info)
SEARCH(ft_profile)
SEARCH(ft_search)
SEARCH(ft_tagvals)
/* clang-format on */

/* Cluster clients send a command without keys to any node. Returns the redirection to the node that
 * has the cursor, or NULL. A command is redirected only once. */
static const char *find_cursor(const struct client *c, const struct arg *cursor)
{
	const bool has_asked = c->asked_command != 0 && c->asked_command == c->total_commands;
	int64_t id;
	if (!proxy.may_redirect || c->capture || has_asked || !arg_int(cursor, 1, INT64_MAX, &id))
		return NULL;
	const struct caller caller = redirect_caller(c);
	return footprint_ask_peer(search_cursor_node(id), redirect_topology(), &caller);
}

void proxy_ft_cursor(struct client *c, uint32_t argc, const struct arg *argv)
{
	const char *redirection = find_cursor(c, &argv[3]);
	if (redirection)
		client_error(c, redirection);
	else
		searches_run(c, COMMAND_ft_cursor, argc, argv);
}

/* Writes what HELP has between an option's name and its value. */
static void write_description(struct buf *out, int resp, const struct search_option *o)
{
	char text[128];
	snprintf(text, sizeof(text), "The setting %s; see bulkhead.conf(5)",
		 settings_name(o->setting));
	if (resp == 3)
		resp_write_map_head(out, resp, 2);
	resp_write_bulk_str(out, "Description");
	resp_write_bulk_str(out, text);
	resp_write_bulk_str(out, "Value");
}

static void get_options(struct client *c, const struct arg *pattern, bool is_help)
{
	struct buf *out = client_reply(c);
	const size_t at = out->len;
	char value[SETTINGS_VALUE_MAX];
	size_t count = 0;
	for (const struct search_option *o = search_options; o->name; o++) {
		if (!glob_match((const char *)pattern->ptr, pattern->len, o->name, strlen(o->name),
				true))
			continue;
		settings_get(&proxy.settings, o->setting, value);
		if (c->resp == 2)
			resp_write_array_head(out, is_help ? 5 : 2);
		resp_write_bulk_str(out, o->name);
		if (is_help)
			write_description(out, c->resp, o);
		resp_write_bulk_str(out, strcmp(value, "-1") == 0 ? "unlimited" : value);
		count++;
	}
	resp_insert_head(out, at, c->resp, c->resp == 2 ? '*' : '%', count);
	client_reply_end(c);
}

static void set_option(struct client *c, const struct arg *argv)
{
	const struct search_option *o = search_option_find((const char *)argv[2].ptr, argv[2].len);
	if (!o) {
		client_error(c, "Invalid option");
		return;
	}
	const char *name = settings_name(o->setting);
	const struct arg setting = arg_of_text(name);
	proxy_config_set(c, 4, (struct arg[]){ argv[0], argv[1], setting, argv[3] });
}

void proxy_ft_config(struct client *c, uint32_t argc, const struct arg *argv)
{
	const bool is_help = arg_is(&argv[1], "help");
	if (argc == 3 && (is_help || arg_is(&argv[1], "get")))
		get_options(c, &argv[2], is_help);
	else if (argc == 4 && arg_is(&argv[1], "set"))
		set_option(c, argv);
	else
		client_error(c, "ERR use FT.CONFIG GET option, HELP option, or SET option value");
}
