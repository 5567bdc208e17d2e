#include "source/indexes.h"

#include <stdlib.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/search/changes/prefix_filter.h"
#include "protocol.h"

struct prefix {
	struct arg text;
	struct definition *index;
	const struct prefix *parent; /* the last earlier one with which it begins */
};

static int compare_ids(const void *a, const void *b)
{
	const struct definition *const *x = a, *const *y = b;
	return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);
}

struct definition *indexes_find(const struct indexes *t, uint64_t id)
{
	const struct definition wanted = { .id = id }, *key = &wanted;
	if (t->count == 0)
		return NULL;
	struct definition **at = bsearch(&key, t->by_id, t->count, sizeof(void *), compare_ids);
	return at != NULL ? *at : NULL;
}

static struct definition *compile(const struct library *lib, uint64_t id)
{
	struct definition *d = mem_calloc(1, sizeof(*d) + lib->data_len);
	struct search_error error;
	memcpy(d->bytes, lib->data, lib->data_len);
	d->id = id;
	d->library_name = (struct arg){ d->bytes, lib->name_len };
	d->code = (struct arg){ d->bytes + lib->name_len, lib->code_len };
	if (catalog_decode(d->library_name, d->code, &d->entry) && d->entry.kind == CATALOG_INDEX)
		d->schema = schema_load(d->entry.text, &error);
	if (d->schema != NULL)
		d->projection = projection_create(&d->schema->selection, d->schema->is_json);
	return d;
}

static int compare_prefixes(const void *a, const void *b)
{
	return word_compare(((const struct prefix *)a)->text, ((const struct prefix *)b)->text);
}

/* Returns the longest prefix of `key` among p and its ancestors. If p is the last one that does not
 * sort after the key, those include all its prefixes. */
static const struct prefix *longest_prefix(const struct prefix *p, struct arg key)
{
	while (p != NULL && (p->text.len > key.len ||
			     !word_equals(p->text, (struct arg){ key.ptr, p->text.len })))
		p = p->parent;
	return p;
}

static void sort_prefixes(struct indexes *t, struct prefix_filter *filter)
{
	struct buf all = { 0 };
	buf_reserve(&all, 0);
	*filter = (struct prefix_filter){ 0 };
	for (size_t i = 0; i < t->count; i++) {
		const struct schema *s = t->by_id[i]->schema;
		for (uint32_t j = 0; s != NULL && j < s->prefix_count; j++) {
			const struct prefix p = { .text = s->prefixes[j], .index = t->by_id[i] };
			buf_append(&all, &p, sizeof(p));
			prefix_filter_add(filter, p.text);
		}
	}
	t->prefixes = (void *)all.data;
	t->prefix_count = all.len / sizeof(struct prefix);
	qsort(t->prefixes, t->prefix_count, sizeof(struct prefix), compare_prefixes);
	for (size_t i = 1; i < t->prefix_count; i++)
		t->prefixes[i].parent = longest_prefix(&t->prefixes[i - 1], t->prefixes[i].text);
}

/* Spares the definitions that are marked as stored. Returns true if it has freed an index. */
static bool release(struct indexes *t)
{
	bool has_freed = false;
	for (size_t i = 0; i < t->count; i++) {
		struct definition *d = t->by_id[i];
		if (d->is_stored) {
			d->is_stored = false;
			continue;
		}
		has_freed |= d->schema != NULL;
		projection_destroy(d->projection);
		schema_release(d->schema);
		mem_free(d);
	}
	mem_free(t->by_id);
	mem_free(t->found);
	mem_free(t->prefixes);
	*t = (struct indexes){ .lookups = t->lookups };
	return has_freed;
}

void indexes_clear(struct indexes *t)
{
	(void)release(t);
}

bool indexes_refresh(struct indexes *t, const struct shard *sh)
{
	struct definition **all = mem_calloc(scripts_of(sh)->library_count, sizeof(void *));
	size_t count = 0;
	for (const struct library *lib = scripts_of(sh)->libraries; lib != NULL; lib = lib->next) {
		if (!library_is_of_search(lib))
			continue;
		const uint64_t id = hash_bytes(lib->sha, sizeof(lib->sha)) +
				    hash_bytes(lib->data, lib->name_len);
		struct definition *known = indexes_find(t, id);
		all[count] = known != NULL ? known : compile(lib, id);
		if (known != NULL)
			known->is_stored = true;
		count++;
	}
	const bool has_freed = release(t);
	qsort(all, count, sizeof(void *), compare_ids);
	t->by_id = all;
	t->count = count;
	t->found = mem_calloc(count + 1, sizeof(void *));
	sort_prefixes(t, &shardpage_changes(sh->page)->prefixes);
	return has_freed;
}

struct definition *const *indexes_covering(struct indexes *t, struct arg key)
{
	size_t low = 0, count = 0;
	for (size_t high = t->prefix_count; low < high;) {
		const size_t middle = (low + high) / 2;
		if (word_compare(t->prefixes[middle].text, key) <= 0)
			low = middle + 1;
		else
			high = middle;
	}
	t->lookups++;
	const struct prefix *p = low > 0 ? longest_prefix(&t->prefixes[low - 1], key) : NULL;
	for (; p != NULL; p = p->parent) {
		if (p->index->lookup != t->lookups)
			t->found[count++] = p->index;
		p->index->lookup = t->lookups;
	}
	t->found[count] = NULL;
	return t->found;
}

void indexes_write(const struct indexes *t, struct buf *out)
{
	wire_put_u8(out, CHANGES_CATALOG);
	const size_t begin = wire_begin_section(out);
	for (size_t i = 0; i < t->count; i++) {
		struct definition *d = t->by_id[i];
		const bool has_body = !d->was_sent;
		wire_put_u64(out, d->id);
		put_word(out, has_body ? d->library_name : (struct arg){ 0 });
		put_word(out, has_body ? d->code : (struct arg){ 0 });
		d->was_sent = true;
	}
	wire_end_section(out, begin);
}

void indexes_forget_sent(struct indexes *t)
{
	for (size_t i = 0; i < t->count; i++)
		t->by_id[i]->was_sent = false;
}
