#include "bulkhead/command/modules.h"

#include "bulkhead/base/settings.h"
#include "bulkhead/command/acl.h"
#include "bulkhead/resp/writer.h"

static const struct module {
	const char *name;
	uint32_t categories;
} modules[] = {
	{ "ReJSON", ACL_JSON },
	{ "bf", ACL_FILTERS },
#ifdef BH_SEARCH
	{ "search", ACL_SEARCH },
#endif
};
enum { MODULES = sizeof(modules) / sizeof(modules[0]) };

static bool has_commands(const struct module *m)
{
	return (m->categories & acl_used_categories()) != 0;
}

/* From Redis 8 on, the modules have the server's version. */
static unsigned version_of(const struct settings *settings)
{
	const struct settings_version v = settings_redis_version(settings);
	return v.major < 8 ? 80000 : v.major * 10000 + v.minor * 100 + v.patch;
}

const char *modules_name_of(const struct command *cmd)
{
	for (const struct module *m = modules; m < modules + MODULES; m++) {
		if (cmd->acl & m->categories)
			return m->name;
	}
	return NULL;
}

void modules_write_list(struct buf *out, int resp, const struct settings *settings)
{
	size_t begin = out->len, count = 0;
	for (const struct module *m = modules; m < modules + MODULES; m++) {
		if (!has_commands(m))
			continue;
		resp_write_map_head(out, resp, 4);
		resp_write_bulk_str(out, "name");
		resp_write_bulk_str(out, m->name);
		resp_write_bulk_str(out, "ver");
		resp_write_int(out, version_of(settings));
		resp_write_bulk_str(out, "path");
		resp_write_bulk_str(out, "");
		resp_write_bulk_str(out, "args");
		resp_write_array_head(out, 0);
		count++;
	}
	resp_insert_head(out, begin, resp, '*', count);
}

void modules_write_info(struct buf *out, const struct settings *settings)
{
	for (const struct module *m = modules; m < modules + MODULES; m++) {
		if (has_commands(m))
			buf_printf(out,
				   "module:name=%s,ver=%u,api=1,filters=0,usedby=[],using=[],"
				   "options=[]\r\n",
				   m->name, version_of(settings));
	}
}
