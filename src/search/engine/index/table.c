#include "index/index.h"

#include "bulkhead/base/hash.h"
#include "bulkhead/base/panic.h"

enum { LARGE_BYTES = 16 << 10 };

void table_clear(struct table *t)
{
	for (uint32_t doc = 1; doc <= t->last_id; doc++)
		record_release(t->rows[doc].record);
	mem_free(t->rows);
	mem_free(t->used);
	mem_free(t->indexed);
	tree_clear(&t->by_hash);
	tree_clear(&t->by_deadline);
	tree_clear(&t->by_key);
	tree_clear(&t->by_size);
	tree_clear(&t->omitted);
	*t = (struct table){ .prefix_len = t->prefix_len };
}

uint32_t table_find(const struct table *t, struct arg key)
{
	uint64_t hash = hash_bytes(key.ptr, key.len);
	for (struct tree_cursor c = tree_seek(&t->by_hash, hash, 0); c.leaf && tree_key(c) == hash;
	     tree_next(&c))
		if (word_equals(t->rows[tree_doc(c)].record->key.name, key))
			return tree_doc(c);
	return 0;
}

/* Makes the capacity a quarter larger than the last id. */
static void resize(struct table *t)
{
	BH_ASSERT(t->last_id < INT32_MAX);
	uint32_t words = (t->last_id + t->last_id / 4) / 64 + 1;
	t->rows = mem_realloc(t->rows, sizeof(*t->rows) * 64 * words);
	t->used = mem_realloc(t->used, words * sizeof(*t->used));
	t->indexed = mem_realloc(t->indexed, words * sizeof(*t->indexed));
	for (uint32_t i = t->capacity / 64; i < words; i++)
		t->used[i] = t->indexed[i] = 0;
	bitmap_set(t->used, 0, true);
	t->capacity = words * 64;
}

static uint32_t take_id(struct table *t)
{
	if (t->by_hash.size == t->last_id) {
		if (++t->last_id >= t->capacity)
			resize(t);
		t->full_words = t->last_id / 64;
		return t->last_id;
	}
	while (t->used[t->full_words] == UINT64_MAX)
		t->full_words++;
	return t->full_words * 64 + (uint32_t)__builtin_ctzll(~t->used[t->full_words]);
}

static void give_id(struct table *t, uint32_t doc)
{
	bitmap_set(t->used, doc, false);
	if (doc / 64 < t->full_words)
		t->full_words = doc / 64;
	while (!bitmap_has(t->used, t->last_id))
		t->last_id--;
	if (t->capacity > 64 && t->last_id < t->capacity / 4)
		resize(t);
}

uint64_t table_rank(const struct table *t, struct arg key)
{
	if (key.len >= UINT8_MAX)
		return UINT64_MAX;
	uint32_t shared = t->prefix_len < key.len ? t->prefix_len : key.len;
	return (uint64_t)key.len << 56 |
	       key_of_string((struct arg){ key.ptr + shared, key.len - shared }) >> 8;
}

static void add_key(struct table *t, uint32_t doc, struct arg key)
{
	BH_ASSERT(doc <= t->last_id && !bitmap_has(t->used, doc));
	bitmap_set(t->used, doc, true);
	t->rows[doc] = (struct table_row){ .key_rank = table_rank(t, key) };
	tree_insert(&t->by_hash, hash_bytes(key.ptr, key.len), doc);
}

uint32_t table_add(struct table *t, struct arg key)
{
	uint32_t doc = take_id(t);
	add_key(t, doc, key);
	return doc;
}

void table_extend(struct table *t, uint32_t last_id)
{
	t->last_id = last_id;
	resize(t);
	memset(t->rows, 0, ((size_t)last_id + 1) * sizeof(*t->rows));
}

static void set_record(struct table *t, uint32_t doc, struct record *record)
{
	struct record *old = t->rows[doc].record;
	bool is_indexed = record && record->state == RECORD_INDEXED;
	t->indexed_count += is_indexed - bitmap_has(t->indexed, doc);
	bitmap_set(t->indexed, doc, is_indexed);
	t->rows[doc].record = record;
	if (old) {
		t->record_bytes -= record_bytes(old);
		if (old->due_ms)
			tree_remove(&t->by_deadline, old->due_ms, doc);
		if (old->document.len > LARGE_BYTES)
			tree_remove(&t->by_size, UINT32_MAX - old->document.len, doc);
		if (old->state >= RECORD_OMITTED)
			tree_remove(&t->omitted, old->state - RECORD_OMITTED, doc);
	}
	if (record) {
		t->record_bytes += record_bytes(record);
		if (record->due_ms)
			tree_insert(&t->by_deadline, record->due_ms, doc);
		if (record->document.len > LARGE_BYTES)
			tree_insert(&t->by_size, UINT32_MAX - record->document.len, doc);
		if (record->state >= RECORD_OMITTED)
			tree_insert(&t->omitted, record->state - RECORD_OMITTED, doc);
	} else {
		BH_ASSERT(old);
		tree_remove(&t->by_hash, hash_bytes(old->key.name.ptr, old->key.name.len), doc);
		give_id(t, doc);
	}
	record_release(old);
}

void table_adopt_records(struct table *t)
{
	enum { AHEAD = 4 };
	for (uint32_t doc = 1; doc <= t->last_id; doc++) {
		struct record *record = t->rows[doc].record;
		if (doc + AHEAD <= t->last_id && t->rows[doc + AHEAD].record) {
			__builtin_prefetch(t->rows[doc + AHEAD].record);
			__builtin_prefetch(t->rows[doc + AHEAD].record->bytes);
		}
		if (!record)
			continue;
		add_key(t, doc, record->key.name);
		set_record(t, doc, record);
	}
}

static bool precedes(const void *table, uint32_t doc, uint32_t other)
{
	return table_compare(table, doc, other) < 0;
}

void table_set(struct table *t, uint32_t doc, struct record *record)
{
	const struct tree_ties ties = { precedes, t };
	const bool was_indexed = bitmap_has(t->indexed, doc);
	const bool is_indexed = record && record->state == RECORD_INDEXED;
	if (was_indexed && !is_indexed)
		tree_remove_by(&t->by_key, t->rows[doc].key_rank, doc, &ties);
	set_record(t, doc, record);
	if (is_indexed && !was_indexed)
		tree_insert_by(&t->by_key, t->rows[doc].key_rank, doc, &ties);
}

void table_set_due(struct table *t, uint32_t doc, uint64_t due_ms)
{
	struct record *r = t->rows[doc].record;
	if (r->due_ms)
		tree_remove(&t->by_deadline, r->due_ms, doc);
	r->due_ms = due_ms;
	if (due_ms)
		tree_insert(&t->by_deadline, due_ms, doc);
}

uint64_t table_largest_bytes(const struct table *t)
{
	const struct tree_cursor first = tree_seek(&t->by_size, 0, 0);
	return first.leaf ? UINT32_MAX - tree_key(first) : 0;
}

uint64_t table_bytes(const struct table *t)
{
	return t->capacity * sizeof(*t->rows) + t->capacity / 4 + t->record_bytes +
	       t->by_hash.bytes + t->by_deadline.bytes + t->by_key.bytes + t->by_size.bytes +
	       t->omitted.bytes;
}

int table_compare_key(const struct table *t, uint32_t doc, struct arg key, uint64_t rank)
{
	const struct table_row *row = &t->rows[doc];
	if (row->key_rank != rank)
		return row->key_rank < rank ? -1 : 1;
	if (row->record->key.name.len != key.len)
		return row->record->key.name.len < key.len ? -1 : 1;
	return word_compare(row->record->key.name, key);
}

int table_compare(const struct table *t, uint32_t a, uint32_t b)
{
	const struct table_row *x = &t->rows[a], *y = &t->rows[b];
	if (x->key_rank != y->key_rank)
		return x->key_rank < y->key_rank ? -1 : 1;
	return table_compare_key(t, a, y->record->key.name, y->key_rank);
}

uint32_t table_count_until(const struct table *t, struct arg key)
{
	const uint64_t rank = table_rank(t, key);
	uint32_t low = 0, high = t->indexed_count;
	while (low < high) {
		const uint32_t middle = (low + high) / 2;
		if (table_compare_key(t, tree_doc(tree_at(&t->by_key, middle)), key, rank) <= 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}
