/* Reads tables, and applies edits to them. Worker only. */
#include "types/filter/store/filter-local.h"

#include "bulkhead/store/arena.h"
#include "bulkhead/store/memory.h"
#include "bulkhead/store/tx.h"

/* Returns how many of `len` bytes lie in the table, and in the page of the first. */
static uint64_t run_length(const struct filter *f, uint64_t table, uint64_t offset, uint64_t len)
{
	if (offset >= filter_table_bytes(f, table))
		return 0;
	const uint64_t rest = table_page_bytes(&f->tables[table], offset / FILTER_PAGE_BYTES) -
			      offset % FILTER_PAGE_BYTES;
	return len < rest ? len : rest;
}

void filter_read_any(const struct filter *f, uint64_t table, uint64_t offset, uint64_t len,
		     void *ret)
{
	memset(ret, 0, len);
	for (uint64_t at = 0, n; (n = run_length(f, table, offset + at, len - at)) > 0; at += n) {
		const uint8_t *bytes = filter_peek(f, table, offset + at);
		if (bytes != NULL)
			memcpy((uint8_t *)ret + at, bytes, n);
	}
}

void filter_append(const struct filter *f, uint64_t table, uint64_t offset, uint64_t len,
		   struct buf *out)
{
	buf_reserve(out, len);
	filter_read(f, table, offset, len, out->data + out->len);
	out->len += len;
}

uint64_t filter_bytes_from(const struct filter *f, uint64_t first)
{
	uint64_t bytes = 0;
	for (uint64_t table = first; table < f->count; table++)
		bytes += f->tables[table].bytes;
	return bytes;
}

bool filter_fits(struct shard *sh, uint64_t bytes)
{
	if (bytes <= FILTER_PAGE_BYTES)
		return true; /* like any small value, for which the request was admitted */
	return bytes <= FILTER_TABLE_BYTES_MAX &&
	       (sh->node_maxmemory == 0 || bytes <= sh->node_maxmemory) &&
	       arena_has_room(sh, bytes) && memory_allows(sh, bytes);
}

bool filter_may_reserve(struct shard *sh, uint64_t bytes)
{
	return filter_fits(sh, bytes) &&
	       (bytes <= FILTER_PAGE_BYTES || memory_may_promise(sh, bytes));
}

/* ---- sizes ---- */

/* Returns a new block that starts with the `kept` bytes at `from`; the rest is zero. */
static void *extended_copy(struct shard *sh, const void *from, uint64_t kept, uint64_t bytes)
{
	uint8_t *block = arena_alloc(sh, bytes);
	if (from != NULL)
		memcpy(block, from, kept);
	memset(block + kept, 0, bytes - kept);
	return block;
}

struct filter *filter_create(struct shard *sh, enum value_type type)
{
	struct filter *f = arena_alloc(sh, sizeof(*f));
	*f = (struct filter){ .type = type };
	return f;
}

static void add_tables(struct shard *sh, struct filter *f, uint64_t count)
{
	enum { USUAL_TABLES = 3 };
	const uint64_t size = sizeof(*f->tables);
	tx_touch(sh, f, sizeof(*f));
	if (f->tables != NULL && arena_usable(sh, f->tables) >= count * size) {
		tx_touch(sh, f->tables + f->count, (count - f->count) * size);
		memset(f->tables + f->count, 0, (count - f->count) * size);
	} else {
		const uint64_t capacity = count <= USUAL_TABLES ? USUAL_TABLES : count + count / 2;
		arena_free(sh, f->tables);
		f->tables = extended_copy(sh, f->tables, f->count * size, capacity * size);
	}
	f->count = (uint32_t)count;
}

static bool grow(struct shard *sh, struct filter *f, uint64_t table, uint64_t bytes)
{
	if (bytes <= filter_table_bytes(f, table))
		return false;
	if (table >= f->count)
		add_tables(sh, f, table + 1);
	struct filter_table *t = &f->tables[table];
	const struct filter_table old = *t;
	const uint64_t pages = table_pages(&old);
	tx_touch(sh, t, sizeof(*t));
	t->bytes = bytes;
	arena_count_unwritten(sh, (int64_t)(bytes - old.bytes));
	if (table_pages(t) > 1)
		t->pages = extended_copy(sh, table_slot(&old, 0), pages * sizeof(void *),
					 table_pages(t) * sizeof(void *));
	if (pages > 1)
		arena_free(sh, old.pages);
	uint8_t **last = pages > 0 ? table_slot(t, pages - 1) : NULL;
	if (last != NULL && *last != NULL) {
		arena_count_unwritten(sh, (int64_t)(table_page_bytes(&old, pages - 1) -
						    table_page_bytes(t, pages - 1)));
		arena_free(sh, *last);
		*last = extended_copy(sh, *last, table_page_bytes(&old, pages - 1),
				      table_page_bytes(t, pages - 1));
	}
	return true;
}

void table_free_pages(struct shard *sh, const struct filter_table *t, uint64_t first)
{
	uint64_t unwritten = 0;
	for (uint64_t page = first; page < table_pages(t); page++) {
		unwritten += *table_slot(t, page) == NULL ? table_page_bytes(t, page) : 0;
		arena_free(sh, *table_slot(t, page));
	}
	arena_count_unwritten(sh, -(int64_t)unwritten);
}

static bool drop(struct shard *sh, struct filter *f, uint64_t table)
{
	if (filter_table_bytes(f, table) == 0)
		return false;
	struct filter_table *t = &f->tables[table];
	table_free_pages(sh, t, 0);
	if (table_pages(t) > 1)
		arena_free(sh, t->pages);
	tx_touch(sh, t, sizeof(*t));
	*t = (struct filter_table){ 0 };
	tx_touch(sh, f, sizeof(*f));
	while (f->count > 0 && f->tables[f->count - 1].bytes == 0)
		f->count--;
	return true;
}

/* ---- contents ---- */

static bool would_change(enum filter_rule rule, const uint8_t *to, const uint8_t *from,
			 uint64_t len)
{
	if (to == NULL || (rule & FILTER_SUMS))
		return filter_trim(from, len) > 0;
	if (rule == FILTER_OVERWRITE)
		return memcmp(to, from, len) != 0;
	uint8_t new_bits = 0;
	for (uint64_t i = 0; i < len; i++)
		new_bits |= from[i] & (uint8_t)~to[i];
	return new_bits != 0;
}

static inline void add_words(uint8_t *to, const uint8_t *from, uint64_t len, size_t width,
			     uint64_t max)
{
	for (uint64_t i = 0; i + width <= len; i += width) {
		uint64_t sum = 0, term = 0;
		memcpy(&sum, to + i, width);
		memcpy(&term, from + i, width);
		sum = sum + term < max ? sum + term : max;
		memcpy(to + i, &sum, width);
	}
}

static void combine(enum filter_rule rule, uint8_t *to, const uint8_t *from, uint64_t len)
{
	if (rule == FILTER_SUM_32) {
		add_words(to, from, len, sizeof(uint32_t), UINT32_MAX);
	} else if (rule == FILTER_SUM_64) {
		add_words(to, from, len, sizeof(uint64_t), UINT64_MAX);
	} else if (rule == FILTER_OR) {
		for (uint64_t i = 0; i < len; i++)
			to[i] |= from[i];
	} else {
		memcpy(to, from, len);
	}
}

static uint8_t *add_page(struct shard *sh, struct filter_table *t, uint64_t page)
{
	uint8_t **slot = table_slot(t, page);
	tx_touch(sh, slot, sizeof(*slot));
	arena_count_unwritten(sh, -(int64_t)table_page_bytes(t, page));
	*slot = extended_copy(sh, NULL, 0, table_page_bytes(t, page));
	return *slot;
}

static bool write_bytes(struct shard *sh, struct filter *f, const struct filter_edit *edit,
			enum filter_rule rule)
{
	bool has_changed = false;
	for (uint64_t at = 0, n;
	     (n = run_length(f, edit->table, edit->offset + at, edit->len - at)) > 0; at += n) {
		const uint64_t offset = edit->offset + at;
		uint8_t *to = filter_peek(f, edit->table, offset);
		if (!would_change(rule, to, edit->bytes + at, n))
			continue;
		if (to != NULL)
			tx_touch(sh, to, n);
		else
			to = add_page(sh, &f->tables[edit->table], offset / FILTER_PAGE_BYTES) +
			     offset % FILTER_PAGE_BYTES;
		combine(rule, to, edit->bytes + at, n);
		has_changed = true;
	}
	return has_changed;
}

bool filter_apply(struct shard *sh, struct filter *f, const struct filter_edit *edit)
{
	switch (edit->kind) {
	case FILTER_GROW:
		return grow(sh, f, edit->table, edit->offset);
	case FILTER_DROP:
		return drop(sh, f, edit->table);
	case FILTER_PUT:
		return write_bytes(sh, f, edit, FILTER_OVERWRITE);
	default:
		return write_bytes(sh, f, edit, filter_rule(f->type, edit->table));
	}
}
