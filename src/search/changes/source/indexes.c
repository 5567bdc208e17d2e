#include "source/source-local.h"

#include <stdlib.h>

#include "bulkhead/base/mem.h"
#include "bulkhead/search/changes/prefix_filter.h"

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
	while (p != NULL && !word_starts_with(key, p->text))
		p = p->parent;
	return p;
}

static void find_parents(struct indexes *t)
{
	for (size_t i = 0; i < t->prefix_count; i++) {
		struct prefix *p = &t->prefixes[i];
		p->parent = i > 0 ? longest_prefix(p - 1, p->text) : NULL;
	}
	t->has_parents = true;
}

/* Frees the definitions that are not marked as stored, and clears the marks. Returns true if it has
 * freed an index. */
static bool release(struct indexes *t)
{
	size_t kept = 0;
	for (size_t i = 0; i < t->prefix_count; i++) {
		if (t->prefixes[i].index->is_stored)
			t->prefixes[kept++] = t->prefixes[i];
	}
	const bool has_freed = kept < t->prefix_count;
	t->prefix_count = kept;
	kept = 0;
	for (size_t i = 0; i < t->count; i++) {
		struct definition *d = t->by_id[i];
		if (d->is_stored) {
			d->is_stored = false;
			t->by_id[kept++] = d;
			continue;
		}
		projection_destroy(d->projection);
		schema_release(d->schema);
		mem_free(d);
	}
	t->count = kept;
	return has_freed;
}

void indexes_clear(struct indexes *t)
{
	(void)release(t);
	mem_free(t->by_id);
	mem_free(t->found);
	mem_free(t->prefixes);
	buf_free(&t->added);
	*t = (struct indexes){ .lookups = t->lookups };
}

/* Returns true if the shard still has all definitions. Its list begins with the new ones. */
static bool has_only_grown(const struct indexes *t, const struct scripts *s)
{
	size_t count = t->count;
	for (const struct library *lib = s->libraries; lib && lib->serial > t->library_changes;
	     lib = lib->next)
		count += library_is_of_search(lib);
	return count == s->index_count + s->alias_count;
}

/* Compiles the new definitions among the libraries after this serial, and marks the others. */
static void read_libraries(struct indexes *t, const struct scripts *s, uint64_t after)
{
	buf_clear(&t->added);
	for (const struct library *lib = s->libraries; lib && lib->serial > after;
	     lib = lib->next) {
		if (!library_is_of_search(lib))
			continue;
		const uint64_t id = hash_bytes(lib->sha, sizeof(lib->sha)) +
				    hash_bytes(lib->data, lib->name_len);
		struct definition *d = indexes_find(t, id);
		if (d != NULL) {
			d->is_stored = true;
			continue;
		}
		d = compile(lib, id);
		buf_append(&t->added, &d, sizeof(void *));
	}
	t->library_changes = s->library_changes;
}

static void add_prefixes(struct indexes *t, struct definition *d, struct prefix_filter *filter)
{
	const struct schema *s = d->schema;
	t->prefixes = mem_realloc(t->prefixes,
				  (t->prefix_count + s->prefix_count) * sizeof(*t->prefixes));
	for (uint32_t i = 0; i < s->prefix_count; i++) {
		t->prefixes[t->prefix_count++] =
			(struct prefix){ .text = s->prefixes[i], .index = d };
		prefix_filter_add(filter, s->prefixes[i]);
	}
}

bool indexes_refresh(struct indexes *t, const struct shard *sh)
{
	struct prefix_filter *filter = &shardpage_changes(sh->page)->prefixes;
	t->has_only_grown = has_only_grown(t, scripts_of(sh));
	read_libraries(t, scripts_of(sh), t->has_only_grown ? t->library_changes : 0);
	const bool has_freed = !t->has_only_grown && release(t);
	struct definition *const *added = (void *)t->added.data;
	const size_t kept = t->count, kept_prefixes = t->prefix_count;
	if (has_freed || kept_prefixes == 0) {
		*filter = (struct prefix_filter){ 0 };
		for (size_t i = 0; i < kept_prefixes; i++)
			prefix_filter_add(filter, t->prefixes[i].text);
	}
	t->count += t->added.len / sizeof(void *);
	t->by_id = mem_realloc(t->by_id, (t->count + 1) * sizeof(void *));
	t->found = mem_realloc(t->found, (t->count + 1) * sizeof(void *));
	for (size_t i = kept; i < t->count; i++) {
		t->by_id[i] = added[i - kept];
		if (t->by_id[i]->schema != NULL)
			add_prefixes(t, t->by_id[i], filter);
	}
	sorted_extend(t->by_id, kept, t->count, sizeof(void *), compare_ids);
	sorted_extend(t->prefixes, kept_prefixes, t->prefix_count, sizeof(*t->prefixes),
		      compare_prefixes);
	t->has_parents = false;
	return has_freed;
}

struct definition *const *indexes_covering(struct indexes *t, struct arg key)
{
	size_t low = 0, count = 0;
	if (!t->has_parents)
		find_parents(t);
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

static void write_record(enum changes_record type, struct definition *const *all, size_t count,
			 struct buf *out)
{
	wire_put_u8(out, type);
	const size_t begin = wire_begin_section(out);
	for (size_t i = 0; i < count; i++) {
		struct definition *d = all[i];
		const bool has_body = !d->was_sent;
		wire_put_u64(out, d->id);
		put_word(out, has_body ? d->library_name : (struct arg){ 0 });
		put_word(out, has_body ? d->code : (struct arg){ 0 });
		d->was_sent = true;
	}
	wire_end_section(out, begin);
}

void indexes_write(const struct indexes *t, struct buf *out)
{
	write_record(CHANGES_CATALOG, t->by_id, t->count, out);
}

void indexes_write_change(const struct indexes *t, struct buf *out)
{
	if (t->has_only_grown)
		write_record(CHANGES_ADDED, (void *)t->added.data, t->added.len / sizeof(void *),
			     out);
	else
		indexes_write(t, out);
}

void indexes_forget_sent(struct indexes *t)
{
	for (size_t i = 0; i < t->count; i++)
		t->by_id[i]->was_sent = false;
}
