/* The storage methods of the four filter types. */
#include "types/filter/store/filter-local.h"

#include "bulkhead/store/arena.h"
#include "bulkhead/store/tx.h"
#include "keyspace/mutate-local.h"
#include "reclaim/defrag-local.h"
#include "types/filter/store/mutate_filter.h"
#include "types/topk/store/topk.h"

_Static_assert(offsetof(struct filter, tables) == sizeof(struct value_head), "the head fits");

static uint64_t blocks(const void *value)
{
	const struct filter *f = value;
	return 1 + f->count + filter_bytes_from(f, 0) / FILTER_PAGE_BYTES;
}

/* The table keeps at least two pages, and with them its array of pointers. */
static void shed_pages(struct shard *sh, struct filter_table *t, uint64_t count)
{
	const uint64_t kept = table_pages(t) - count;
	table_free_pages(sh, t, kept);
	tx_touch(sh, t, sizeof(*t));
	t->bytes = kept * FILTER_PAGE_BYTES;
}

static bool shed(struct shard *sh, void *value, unsigned limit)
{
	struct filter *f = value;
	for (uint64_t freed = 0; f->count > 0;) {
		const struct filter_edit drop = { .kind = FILTER_DROP, .table = f->count - 1 };
		struct filter_table *last = &f->tables[drop.table];
		if (freed > limit)
			return false;
		if (table_pages(last) > limit + 2ull) {
			shed_pages(sh, last, limit + 1ull);
			return false;
		}
		freed += table_pages(last);
		(void)filter_apply(sh, f, &drop);
	}
	arena_free(sh, f->tables);
	tx_touch(sh, f, sizeof(*f));
	f->tables = NULL;
	return true;
}

/* Counts unwritten pages too: callers size their buffers by it, as DUMP does. */
static uint64_t bytes(const struct shard *sh, const void *value, uint64_t samples)
{
	const struct filter *f = value;
	const uint64_t all = filter_bytes_from(f, 0);
	(void)samples;
	return arena_usable(sh, f) + f->count * sizeof(*f->tables) + all +
	       all / FILTER_PAGE_BYTES * sizeof(void *);
}

static void *copy(struct shard *sh, const void *value)
{
	struct filter_edits edits = filter_edits_of(value);
	struct filter *to = filter_create(sh, edits.value->type);
	for (struct filter_edit edit; filter_edits_next(&edits, &edit);)
		(void)filter_apply(sh, to, &edit);
	return to;
}

static void digest_table(const struct filter *f, uint64_t table, uint8_t sum[VALUE_DIGEST_BYTES])
{
	struct filter_edits edits = { .value = f, .table = table };
	for (struct filter_edit edit; filter_edits_next(&edits, &edit) && edit.table == table;) {
		if (edit.kind == FILTER_GROW || filter_trim(edit.bytes, edit.len) > 0)
			value_digest_next(sum, &edit.offset, sizeof(edit.offset), edit.bytes,
					  edit.len);
	}
}

static void digest(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	const struct filter *f = value;
	for (uint64_t table = 0; table < f->count; table++)
		digest_table(f, table, sum);
}

/* Which table holds an item depends on the value's history. */
static void digest_topk(const void *value, uint8_t sum[VALUE_DIGEST_BYTES])
{
	digest_table(value, FILTER_HEADER, sum);
	digest_table(value, TOPK_BUCKETS, sum);
	const uint64_t stored = filter_table_bytes(value, TOPK_HEAP) / sizeof(struct topk_node);
	for (uint64_t i = 0, k = topk_header(value).k; i < k && i < stored; i++) {
		const struct topk_node node = topk_node(value, i);
		value_digest_next(sum, &node, offsetof(struct topk_node, table), NULL, 0);
		if (node.table != 0)
			digest_table(value, node.table, sum);
	}
}

static bool check_table(struct value_check *c, const struct filter_table *t)
{
	if (t->bytes > FILTER_TABLE_BYTES_MAX || (t->bytes == 0 && t->page != NULL))
		return false;
	if (table_pages(t) > 1 && !c->claim(c, t->pages, table_pages(t) * sizeof(void *)))
		return false;
	for (uint64_t i = 0; i < table_pages(t); i++) {
		const uint8_t *page = *table_slot(t, i);
		if (page != NULL && !c->claim(c, page, table_page_bytes(t, i)))
			return false;
	}
	return true;
}

static bool has_valid_blocks(struct value_check *c, const struct filter *f, enum value_type type)
{
	if (!c->claim(c, f, sizeof(*f)) || f->type != type || f->count > FILTER_TABLES_MAX)
		return false;
	if (f->tables == NULL)
		return f->count == 0;
	if (!c->claim(c, f->tables, f->count * sizeof(*f->tables)))
		return false;
	for (uint64_t table = 0; table < f->count; table++) {
		if (!check_table(c, &f->tables[table]))
			return false;
	}
	return f->count == 0 || f->tables[f->count - 1].bytes > 0;
}

static bool check(struct value_check *c, const void *value, enum value_type type,
		  const char **ret_why)
{
	if (has_valid_blocks(c, value, type))
		return true;
	*ret_why = "a filter with corrupt tables";
	return false;
}

static void emit(struct shard *sh, const struct effect *base, const void *value)
{
	struct filter_edits edits = filter_edits_of(value);
	struct filter_batch batch;
	enum filter_operation operation = FILTER_OP_CREATE;
	for (bool has_more = true; has_more; operation = FILTER_OP_EDIT) {
		has_more = filter_batch_fill(&batch, &edits, FILTER_COMBINE);
		const struct effect effect = filter_effect(base, value, operation, &batch);
		mut_emit(sh, &effect);
	}
}

/* The cursor's phase is a table, and its position a page. */
static bool defrag(struct defrag *d, void *value)
{
	enum { PAGES_PER_STEP = 16 };
	struct filter *f = value;
	struct defrag_cursor *c = &d->value;
	if (c->phase >= f->count)
		return true;
	if (c->phase == 0 && c->position == 0)
		(void)defrag_move(d, &f->tables);
	struct filter_table *t = &f->tables[c->phase];
	if (c->position == 0 && table_pages(t) > 1)
		(void)defrag_move(d, &t->pages);
	for (unsigned i = 0; i < PAGES_PER_STEP && c->position < table_pages(t); i++) {
		uint8_t **slot = table_slot(t, c->position++);
		if (*slot != NULL)
			(void)defrag_move(d, slot);
	}
	if (c->position >= table_pages(t))
		*c = (struct defrag_cursor){ .phase = c->phase + 1 };
	return c->phase >= f->count;
}

#define FILTER_VALUE(folder, type, digest_) \
	static bool check_##folder(struct value_check *c, const void *value, const char **ret_why) \
	{ \
		return check(c, value, type, ret_why); \
	} \
	static const struct value_ops folder##_ops = { MANY_BLOCKS_METHODS( \
		copy, digest_, check_##folder, emit, blocks, shed, bytes, defrag) }; \
	const struct type_ops folder##_value = { .encodings[ENCODING_PRIVATE] = &folder##_ops }

FILTER_VALUE(bloom, TYPE_BLOOM, digest);
FILTER_VALUE(cuckoo, TYPE_CUCKOO, digest);
FILTER_VALUE(cms, TYPE_CMS, digest);
FILTER_VALUE(topk, TYPE_TOPK, digest_topk);
