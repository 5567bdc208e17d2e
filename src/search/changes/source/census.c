/* Decides which keys an index has, by the rules that the search process applies. */
#include "source/source-local.h"

enum { VISIT_WORK = 512 };

struct walk {
	struct changes_census *census;
	struct projection *projection;
	struct buf document;
};

static void examine(struct entry *e, void *walk)
{
	struct walk *w = walk;
	struct changes_census *c = w->census;
	struct projected_value value = { .entry = e, .now_ms = c->now_ms, .work = &c->work };
	const uint64_t bytes_max = source_document_bytes_max(&changes_source);
	struct arg name;
	name.ptr = entry_key(e, &name.len);
	c->work -= VISIT_WORK;
	if (!definition_admits(&c->definition, w->projection, &value) ||
	    !schema_covers(c->schema, name))
		return;
	buf_clear(&w->document);
	if (projection_write(w->projection, &value, bytes_max, &w->document) <= bytes_max &&
	    schema_accepts(c->schema, name, word_of_slice(slice_of_buf(&w->document))))
		c->on_key(name, e->stamp, c->arg);
	c->work -= (int64_t)w->document.len;
}

void changes_census_step(struct changes_census *c, const struct shard *sh, unsigned shards)
{
	struct walk w = { c, projection_create(&c->schema->selection, c->schema->is_json), { 0 } };
	const unsigned last_partition = partition_first(sh->index + 1, shards) - 1;
	for (; c->work > 0 && c->cursor < first_cursor(sh->index + 1, shards);
	     c->work -= VISIT_WORK)
		c->cursor = keyspace_scan(sh, 0, c->cursor, last_partition, examine, &w);
	projection_destroy(w.projection);
	buf_free(&w.document);
}
