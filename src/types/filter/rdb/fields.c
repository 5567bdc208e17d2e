#include "types/filter/rdb/fields.h"

void filter_rdb_put_string_head(struct buf *out, uint64_t len)
{
	rdb_put_len(out, RDB_FIELD_STRING);
	rdb_put_len(out, len);
}

void filter_rdb_put_table(struct buf *out, const struct filter *f, uint64_t table)
{
	filter_rdb_put_string_head(out, filter_table_bytes(f, table));
	filter_append(f, table, 0, filter_table_bytes(f, table), out);
}

bool filter_rdb_get_string(struct rdb_reader *r, uint64_t len, struct rdb_string *ret)
{
	const uint64_t usual_max = r->string_max;
	r->string_max = len < UINT32_MAX ? len : UINT32_MAX; /* the limit of LZF */
	const bool is_read = rdb_get_field_string(r, ret) && ret->len == len;
	r->string_max = usual_max;
	return is_read;
}

bool filter_rdb_get_table(struct rdb_reader *r, struct filter_editor *ed, uint64_t table)
{
	struct rdb_string s;
	const bool is_read = filter_rdb_get_string(r, filter_table_bytes(ed->value, table), &s);
	if (is_read)
		filter_write(ed, table, 0, s.bytes, s.len);
	rdb_string_fini(&s);
	return is_read;
}

bool filter_rdb_may_reserve(struct rdb_reader *r, uint64_t bytes)
{
	enum { LZF_RATIO_MAX = 128 };
	if (bytes == 0 || bytes / LZF_RATIO_MAX > rdb_rest(r))
		return false; /* the input cannot have that many */
	r->target->lacks_memory = !filter_fits(r->target->sh, bytes);
	return !r->target->lacks_memory;
}

bool filter_rdb_read(struct rdb_target *t, struct rdb_reader *r,
		     bool (*load)(struct rdb_reader *r, struct filter_editor *ed))
{
	struct filter_editor ed;
	filter_begin(&ed, t->sh, t->db, t->key, NULL);
	const bool is_read = load(r, &ed);
	(void)filter_end(&ed);
	t->entry = ed.entry;
	return is_read;
}

void filter_rdb_send_header(struct rdb_chunks *c, const char *command, const struct buf *header)
{
	c->command = command;
	c->cursor = 1;
	c->take(c, header->data, header->len);
}

void filter_rdb_send_table(struct rdb_chunks *c, const struct rdb_string *table)
{
	for (uint64_t at = 0, n; at < table->len; at += n) {
		n = table->len - at < c->bytes_max ? table->len - at : c->bytes_max;
		c->cursor += n;
		c->take(c, table->bytes + at, n);
	}
}
