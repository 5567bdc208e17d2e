/* The text of INFO: which sections there are, and how lines look. What they say is in figures.def,
 * info_redis.c and proxy/report/info_bulkhead.c.
 *
 * A field that stands for something Bulkhead does not have is left out, unless monitoring tools ask
 * for it and a plain 0 or "ok" is the truth.
 */
#include "bulkhead/info/info.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "bulkhead/base/panic.h"
#include "bulkhead/command/table.h"
#include "sections.h"

enum section_set { IN_DEFAULT = 1, IN_ALL = 2, IN_EVERYTHING = 4 };

static void write_figures(const struct info *info)
{
	figures_write_lines(info->figures, info->section, info->out);
}

static const struct section {
	const char *name, *heading;
	unsigned sets;
	void (*write)(const struct info *info); /* NULL: only the caller knows its fields */
} sections[] = {
	{ "server", "Server", IN_DEFAULT | IN_ALL, info_server },
	{ "clients", "Clients", IN_DEFAULT | IN_ALL, write_figures },
	{ "memory", "Memory", IN_DEFAULT | IN_ALL, write_figures },
	{ "persistence", "Persistence", IN_DEFAULT | IN_ALL, write_figures },
	{ "stats", "Stats", IN_DEFAULT | IN_ALL, write_figures },
	{ "replication", "Replication", IN_DEFAULT | IN_ALL, info_replication },
	{ "cpu", "CPU", IN_DEFAULT | IN_ALL, write_figures },
	{ "modules", "Modules", IN_DEFAULT, info_modules },
	{ "commandstats", "Commandstats", IN_ALL, info_commandstats },
	{ "errorstats", "Errorstats", IN_DEFAULT | IN_ALL, info_errorstats },
	{ "latencystats", "Latencystats", IN_ALL, info_latencystats },
	{ "cluster", "Cluster", IN_DEFAULT | IN_ALL, write_figures },
	{ "keyspace", "Keyspace", IN_DEFAULT | IN_ALL, info_keyspace },
	{ "search", "Search", IN_EVERYTHING, write_figures },
	{ "bulkhead", "Bulkhead", IN_DEFAULT | IN_ALL, NULL },
};
enum { SECTION_COUNT = sizeof(sections) / sizeof(sections[0]) };

static uint32_t sections_in(unsigned set)
{
	uint32_t mask = 0;
	for (unsigned i = 0; i < SECTION_COUNT; i++) {
		if (sections[i].sets & set)
			mask |= 1u << i;
	}
	return mask;
}

static bool is_named(const struct arg *arg, const char *name)
{
	return strlen(name) == arg->len && strncasecmp(name, (const char *)arg->ptr, arg->len) == 0;
}

static uint32_t sections_named(const struct arg *arg)
{
	if (is_named(arg, "default"))
		return sections_in(IN_DEFAULT);
	if (is_named(arg, "all"))
		return sections_in(IN_ALL);
	if (is_named(arg, "everything"))
		return sections_in(IN_DEFAULT | IN_ALL | IN_EVERYTHING);
	for (unsigned i = 0; i < SECTION_COUNT; i++) {
		if (is_named(arg, sections[i].name))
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
	figures_of_node(node, &t, &figures);
	for (unsigned i = 0; i < SECTION_COUNT; i++) {
		if (!(mask >> i & 1) || (!sections[i].write && !extend))
			continue;
		if (out->len)
			buf_append_str(out, "\r\n");
		buf_printf(out, "# %s\r\n", sections[i].heading);
		info.section = sections[i].name;
		if (sections[i].write)
			sections[i].write(&info);
		if (extend)
			extend(&info, sections[i].name);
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
	info_line(info, name, "%llu", (unsigned long long)v);
}
