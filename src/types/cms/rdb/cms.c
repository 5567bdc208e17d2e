/* Count-min sketches in Redis' encoding: width | depth | total | counters. */
#include "types/cms/store/cms.h"
#include "types/filter/rdb/fields.h"

enum { VERSION = 0 };

static void write_cms(struct buf *out, const struct entry *e)
{
	const struct filter *f = entry_value(e);
	rdb_put_field_unsigned(out, cms_header(f).width);
	rdb_put_field_unsigned(out, cms_header(f).depth);
	rdb_put_field_unsigned(out, cms_total(f));
	filter_rdb_put_table(out, f, CMS_COUNTERS);
}

static bool load(struct rdb_reader *r, struct filter_editor *ed)
{
	struct cms_header h;
	uint64_t total;
	if (r->module_version != VERSION || !rdb_get_field_unsigned(r, &h.width) ||
	    !rdb_get_field_unsigned(r, &h.depth) || !rdb_get_field_unsigned(r, &total) ||
	    !filter_rdb_may_reserve(r, cms_plan_bytes(&h)))
		return false;
	cms_create(ed, &h, total);
	return filter_rdb_get_table(r, ed, CMS_COUNTERS);
}

static bool read_cms(struct rdb_target *t, uint8_t kind, struct rdb_reader *r)
{
	(void)kind;
	return filter_rdb_read(t, r, load);
}

const struct rdb_type cms_rdb = { RDB_MODULE_METHODS(write_cms, read_cms, VERSION) };
