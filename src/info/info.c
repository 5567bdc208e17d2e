/* The text of INFO: which sections there are, and how lines look. What they say is in figures.def,
 * info_redis.c and proxy/commands/info_command.c.
 *
 * A field that stands for something Bulkhead does not have is left out, unless monitoring tools ask
 * for it and a plain 0 or "ok" is the truth.
 */

#include <stdarg.h>
#include <stdio.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/command/table.h"
#include "info-local.h"

/* The sections in OF_NODE show rows of figures_of_node(). */
enum section_set { IN_DEFAULT = 1, IN_ALL = 2, IN_EVERYTHING = 4, OF_NODE = 8 };

static void write_figures(const struct info *info)
{
	figures_write_lines(info->figures, info->section, info->out);
}

static const struct section {
	const char *heading; /* NULL: none; otherwise also its name, in any case */
	unsigned sets;
	void (*write)(const struct info *info); /* NULL: only the caller knows its fields */
} sections[INFO_SECTIONS] = {
	[INFO_SERVER] = { "Server", IN_DEFAULT | IN_ALL, info_server },
	[INFO_CLIENTS] = { "Clients", IN_DEFAULT | IN_ALL | OF_NODE, write_figures },
	[INFO_MEMORY] = { "Memory", IN_DEFAULT | IN_ALL | OF_NODE, write_figures },
	[INFO_PERSISTENCE] = { "Persistence", IN_DEFAULT | IN_ALL | OF_NODE, write_figures },
	[INFO_STATS] = { "Stats", IN_DEFAULT | IN_ALL | OF_NODE, write_figures },
	[INFO_REPLICATION] = { "Replication", IN_DEFAULT | IN_ALL, info_replication },
	[INFO_CPU] = { "CPU", IN_DEFAULT | IN_ALL | OF_NODE, write_figures },
	[INFO_MODULES] = { "Modules", IN_DEFAULT, info_modules },
	[INFO_COMMANDSTATS] = { "Commandstats", IN_ALL, info_commandstats },
	[INFO_ERRORSTATS] = { "Errorstats", IN_DEFAULT | IN_ALL, info_errorstats },
	[INFO_LATENCYSTATS] = { "Latencystats", IN_ALL, info_latencystats },
	[INFO_CLUSTER] = { "Cluster", IN_DEFAULT | IN_ALL | OF_NODE, write_figures },
	[INFO_KEYSPACE] = { "Keyspace", IN_DEFAULT | IN_ALL, info_keyspace },
	[INFO_SEARCH] = { "Search", IN_EVERYTHING | OF_NODE, write_figures },
	[INFO_BULKHEAD] = { "Bulkhead", IN_DEFAULT | IN_ALL | OF_NODE, NULL },
};

static uint32_t sections_in(unsigned set)
{
	uint32_t mask = 0;
	for (unsigned i = 0; i < INFO_SECTIONS; i++) {
		if (sections[i].sets & set)
			mask |= 1u << i;
	}
	return mask;
}

static uint32_t sections_named(const struct arg *arg)
{
	if (arg_is(arg, "default"))
		return sections_in(IN_DEFAULT);
	if (arg_is(arg, "all"))
		return sections_in(IN_ALL);
	if (arg_is(arg, "everything"))
		return sections_in(IN_DEFAULT | IN_ALL | IN_EVERYTHING);
	for (unsigned i = 0; i < INFO_SECTIONS; i++) {
		if (sections[i].heading && arg_is(arg, sections[i].heading))
			return 1u << i;
	}
	return 0;
}

void info_write(const struct node_view *node, uint32_t argc, const struct arg *argv,
		info_extend_fn extend, struct buf *out)
{
	uint32_t mask = argc == 1 ? sections_in(IN_DEFAULT) : 0;
	for (uint32_t i = 1; i < argc; i++)
		mask |= sections_named(&argv[i]);
	struct totals t;
	struct figures figures;
	struct info info = { .out = out, .node = node, .t = &t, .figures = &figures };
	totals_sum(node, &t);
	if (mask & sections_in(OF_NODE))
		figures_of_node(node, &t, mask | (mask >> INFO_STATS & 1) << INFO_TLS, &figures);
	for (unsigned i = 0; i < INFO_SECTIONS; i++) {
		if (!(mask >> i & 1) || (!sections[i].write && !extend))
			continue;
		if (out->len)
			buf_append_str(out, "\r\n");
		buf_append(out, "# ", 2);
		buf_append_str(out, sections[i].heading);
		buf_append(out, "\r\n", 2);
		info.section = i;
		if (sections[i].write)
			sections[i].write(&info);
		if (extend)
			extend(&info);
	}
}

void info_line(const struct info *info, const char *name, const char *fmt, ...)
{
	char value[INFO_VALUE_MAX];
	va_list ap;
	va_start(ap, fmt);
	int n = vsnprintf(value, sizeof(value), fmt, ap);
	va_end(ap);
	BH_ASSERT(n >= 0 && (size_t)n < sizeof(value));
	buf_append_str(info->out, name);
	buf_append(info->out, ":", 1);
	buf_append(info->out, value, (size_t)n);
	buf_append(info->out, "\r\n", 2);
}

void info_number(const struct info *info, const char *name, uint64_t v)
{
	buf_append_str(info->out, name);
	buf_append(info->out, ":", 1);
	info_append_unsigned(info->out, v);
	buf_append(info->out, "\r\n", 2);
}
