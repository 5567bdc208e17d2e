#include "bulkhead/command/modules.h"

#include "bulkhead/command/acl.h"
#include "bulkhead/resp/writer.h"

enum { MODULE_VERSION = 80000 };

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

const char *modules_name_of(const struct command *cmd)
{
	for (const struct module *m = modules; m < modules + MODULES; m++) {
		if (cmd->acl & m->categories)
			return m->name;
	}
	return NULL;
}

void modules_write_list(struct buf *out, int resp)
{
	size_t begin = out->len, count = 0;
	for (const struct module *m = modules; m < modules + MODULES; m++) {
		if (!has_commands(m))
			continue;
		resp_write_map_head(out, resp, 4);
		resp_write_bulk_str(out, "name");
		resp_write_bulk_str(out, m->name);
		resp_write_bulk_str(out, "ver");
		resp_write_int(out, MODULE_VERSION);
		resp_write_bulk_str(out, "path");
		resp_write_bulk_str(out, "");
		resp_write_bulk_str(out, "args");
		resp_write_array_head(out, 0);
		count++;
	}
	resp_insert_head(out, begin, resp, '*', count);
}

void modules_write_info(struct buf *out)
{
	for (const struct module *m = modules; m < modules + MODULES; m++) {
		if (has_commands(m))
			buf_printf(out,
				   "module:name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],"
				   "options=[]\r\n",
				   m->name, MODULE_VERSION);
	}
}
