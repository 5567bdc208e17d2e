/* The indexes and aliases, and the progress of their scans.
 *
 * Shard 0 decides what exists. The others may differ for a moment, because each merges a peer's
 * definitions on its own. An index is complete once every shard has scanned it, and has noted its
 * changes ever since the scan began there.
 *
 * FT.ALTER gives an index a new id, and the shards switch to it one by one. The index takes the
 * changes under both ids, so it loses none, and its scan only adds the new fields.
 *
 * A replaced partition is scanned alone. A scan that is under way may have put its old keys, and
 * so would keep them; therefore the partition waits for another.
 */
#include <stdlib.h>

#include "bulkhead/base/log.h"
#include "bulkhead/base/mem.h"
#include "bulkhead/base/num.h"
#include "reader/reader-local.h"

static int compare_ids(const void *a, const void *b)
{
	const struct followed *const *x = a, *const *y = b;
	return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);
}

static int compare_names(const void *a, const void *b)
{
	const struct followed *const *x = a, *const *y = b;
	const int order = (int)(*x)->entry.kind - (int)(*y)->entry.kind;
	return order != 0 ? order : word_compare((*x)->entry.name, (*y)->entry.name);
}

static struct followed *search(struct followed *const *all, size_t count,
			       const struct followed *key,
			       int (*compare)(const void *, const void *))
{
	struct followed **at =
		count > 0 ? bsearch(&key, all, count, sizeof(void *), compare) : NULL;
	return at != NULL ? *at : NULL;
}

static struct followed *find_id(const struct changes_reader *r, uint64_t id)
{
	return search(r->by_id, r->count, &(struct followed){ .id = id }, compare_ids);
}

static bool has_id(const struct buf *ids, uint64_t id)
{
	for (struct wire in = wire_of(slice_of_buf(ids)); in.left > 0;) {
		if (wire_u64(&in) == id)
			return true;
	}
	return false;
}

struct followed *reader_find_index(const struct changes_reader *r, uint64_t id)
{
	struct followed *f = find_id(r, id);
	for (size_t i = 0; f == NULL && i < r->count; i++)
		f = has_id(&r->by_id[i]->kin, id) ? r->by_id[i] : NULL;
	return f;
}

static struct followed *find_name(const struct changes_reader *r, enum catalog_kind kind,
				  struct arg name)
{
	const struct followed key = { .entry = { .kind = kind, .name = name } };
	return search(r->by_name, r->count, &key, compare_names);
}

void *changes_find(const struct changes_reader *r, struct arg name)
{
	const struct followed *f = find_name(r, CATALOG_INDEX, name);
	const struct followed *alias = f == NULL ? find_name(r, CATALOG_ALIAS, name) : NULL;
	if (alias != NULL)
		f = find_name(r, CATALOG_INDEX, alias->entry.text);
	return f != NULL ? f->index : NULL;
}

static struct followed *find_index(struct followed *const *all, size_t count, const void *index)
{
	for (size_t i = 0; i < count; i++) {
		if (all[i]->index == index)
			return all[i];
	}
	return NULL;
}

/* ---- scans ---- */

static bool has_partition(const struct changes_scope *scope, unsigned partition)
{
	return scope->words[partition / 64] >> partition % 64 & 1;
}

static bool is_empty(const struct changes_scope *scope)
{
	return memcmp(scope, &(struct changes_scope){ 0 }, sizeof(*scope)) == 0;
}

static struct changes_scope whole_scope(void)
{
	struct changes_scope scope;
	memset(&scope, 0xff, sizeof(scope));
	return scope;
}

bool changes_scope_is_whole(const struct changes_scope *scope)
{
	const struct changes_scope whole = whole_scope();
	return memcmp(scope, &whole, sizeof(whole)) == 0;
}

bool changes_scope_covers(const struct changes_scope *scope, struct arg key)
{
	return has_partition(scope, key_partition(key.ptr, key.len));
}

/* Skips the partitions outside the scope. A FETCH may run into them, which does no harm. */
static void move_cursor(const struct changes_reader *r, struct followed *f, unsigned shard,
			uint64_t cursor)
{
	const uint64_t end = first_cursor(shard + 1, r->shards);
	while (cursor < end &&
	       !has_partition(&f->scope, (unsigned)(cursor >> CURSOR_PARTITION_SHIFT)))
		cursor = ((cursor >> CURSOR_PARTITION_SHIFT) + 1) << CURSOR_PARTITION_SHIFT;
	f->cursor[shard] = cursor;
	if (cursor == end)
		f->unscanned &= ~(1ull << shard);
}

static void begin_scan(struct changes_reader *r, struct followed *f, struct changes_scope scope,
		       bool only_adds_fields)
{
	f->only_adds_fields = only_adds_fields;
	if (f->unscanned == 0) {
		r->scans = mem_realloc(r->scans, (r->scanning + 1) * sizeof(void *));
		r->scans[r->scanning++] = f;
	}
	f->unscanned = all_shards(r);
	f->asked = 0;
	f->is_steady = false;
	f->scope = scope;
	f->next_scope = (struct changes_scope){ 0 };
	for (unsigned i = 0; i < r->shards; i++)
		move_cursor(r, f, i, first_cursor(i, r->shards));
	r->host.scan_begin(f->index, &scope, only_adds_fields);
}

void reader_begin_scan(struct changes_reader *r, struct followed *f)
{
	if (f != NULL && f->index != NULL)
		begin_scan(r, f, whole_scope(), false);
}

void reader_scan_partition(struct changes_reader *r, unsigned partition)
{
	r->is_at_cut = false;
	for (size_t i = 0; i < r->count; i++) {
		struct followed *f = r->by_id[i];
		if (f->index == NULL)
			continue;
		f->next_scope.words[partition / 64] |= 1ull << partition % 64;
		if (f->unscanned == 0)
			begin_scan(r, f, f->next_scope, false);
		else if (f->only_adds_fields)
			reader_begin_scan(r, f); /* the host must stop its searches now */
	}
}

void changes_rescan(struct changes_reader *r, void *index)
{
	reader_begin_scan(r, find_index(r->by_id, r->count, index));
}

double changes_scanned(const struct changes_reader *r, const void *index)
{
	const struct followed *f = find_index(r->scans, r->scanning, index);
	uint64_t partitions = 0;
	if (f == NULL)
		return 1;
	for (unsigned i = 0; i < r->shards; i++)
		partitions += (f->cursor[i] - first_cursor(i, r->shards)) >> CURSOR_PARTITION_SHIFT;
	return (double)partitions / BH_PARTITIONS;
}

static bool needs_scan(const struct changes_reader *r, const struct followed *f, unsigned shard)
{
	return ((f->unscanned & f->known) >> shard & 1) && r->host.may_scan(f->index);
}

const struct followed *reader_next_scan(const struct changes_reader *r, struct worker_link *l)
{
	for (size_t i = 0; r->may_scan && i < r->scanning; i++, l->next_scan++) {
		const struct followed *f = r->scans[l->next_scan % r->scanning];
		if (needs_scan(r, f, l->shard))
			return f;
	}
	return NULL;
}

/* Indexes with the same cursor share the walk, as all do after a restart. */
void reader_request_scan(struct changes_reader *r, struct worker_link *l)
{
	const struct followed *first = reader_next_scan(r, l);
	const uint64_t cursor = first != NULL ? first->cursor[l->shard] : 0;
	wire_put_u64(&l->out, cursor);
	l->next_scan++;
	for (size_t i = 0; i < r->scanning; i++) {
		struct followed *f = r->scans[i];
		f->asked &= ~(1ull << l->shard);
		if (first != NULL && needs_scan(r, f, l->shard) && f->cursor[l->shard] == cursor) {
			f->asked |= 1ull << l->shard;
			wire_put_u64(&l->out, f->id);
		}
	}
}

void reader_advance_scan(struct changes_reader *r, unsigned shard, uint64_t cursor)
{
	for (size_t i = r->scanning; i-- > 0;) {
		struct followed *f = r->scans[i];
		if (!(f->asked >> shard & 1))
			continue;
		f->asked &= ~(1ull << shard);
		move_cursor(r, f, shard, cursor);
		if (f->unscanned != 0)
			continue;
		r->scans[i] = r->scans[--r->scanning];
		buf_free(&f->kin);
		r->is_at_cut = false;
		r->host.scan_end(f->index);
		if (is_empty(&f->next_scope))
			(void)changes_next_cut(r);
		else
			begin_scan(r, f, f->next_scope, false);
	}
}

/* ---- definitions ---- */

static struct followed *create(const struct changes_reader *r, uint64_t id, struct arg name,
			       struct arg code)
{
	struct followed *f = mem_calloc(1, sizeof(*f) + r->shards * sizeof(f->cursor[0]));
	struct search_error error;
	f->id = id;
	f->name_len = name.len;
	buf_append(&f->bytes, name.ptr, name.len);
	buf_append(&f->bytes, code.ptr, code.len);
	name.ptr = slice_of_buf(&f->bytes).ptr;
	code.ptr = name.ptr + name.len;
	if (!catalog_decode(name, code, &f->entry) || f->entry.kind != CATALOG_INDEX)
		return f;
	f->schema = schema_load(f->entry.text, &error);
	if (f->schema == NULL)
		log_error("cannot read index '%.*s': %s; drop it and create it again",
			  WORD_PRINT(f->entry.name), error.text);
	return f;
}

static void destroy(struct changes_reader *r, struct followed *f)
{
	for (size_t i = 0; f->unscanned != 0 && i < r->scanning; i++) {
		if (r->scans[i] == f)
			r->scans[i] = r->scans[--r->scanning];
	}
	buf_free(&f->kin);
	schema_release(f->schema);
	buf_free(&f->bytes);
	mem_free(f);
}

/* Returns the index that `f` extends, if it comes from FT.ALTER. */
static struct followed *find_altered(const struct changes_reader *r, const struct followed *f)
{
	struct followed *old = find_name(r, CATALOG_INDEX, f->entry.name);
	if (f->schema == NULL || old == NULL || old->index == NULL ||
	    old->entry.head.lineage != f->entry.head.lineage ||
	    !schema_extends(f->schema, old->schema))
		return NULL;
	return old;
}

/* Takes over the host's index from the earlier version, if there is one. */
static void inherit(struct changes_reader *r, struct followed *f)
{
	struct followed *old = find_altered(r, f);
	if (old == NULL)
		return;
	f->index = old->index;
	old->index = NULL;
	f->noted = old->noted;
	buf_append(&f->kin, old->kin.data, old->kin.len);
	wire_put_u64(&f->kin, old->id);
	r->host.alter(f->index, f->schema);
	begin_scan(r, f, whole_scope(), true);
}

/* For a definition that another shard has before shard 0. */
static void expect(struct changes_reader *r, uint64_t id, struct arg name, struct arg code)
{
	struct followed *f = create(r, id, name, code), *old = find_altered(r, f);
	if (old != NULL && !has_id(&old->kin, id))
		wire_put_u64(&old->kin, id);
	destroy(r, f);
}

/* Returns how many are left in by_name. */
static size_t drop_unlisted(struct changes_reader *r)
{
	size_t kept = 0;
	for (size_t i = 0; i < r->count; i++) {
		struct followed *f = r->by_name[i];
		if (f->is_listed) {
			r->by_name[kept++] = f;
			continue;
		}
		if (f->index != NULL)
			r->host.drop(f->index);
		destroy(r, f);
	}
	return kept;
}

/* The list is in the order of the ids, like by_id. */
void reader_replace_definitions(struct changes_reader *r, struct wire in, struct wire steady)
{
	struct buf all = { 0 }, added = { 0 };
	for (size_t at = 0; in.left > 0;) {
		const uint64_t id = wire_u64(&in);
		const struct arg name = read_word(&in), code = read_word(&in);
		while (at < r->count && r->by_id[at]->id < id)
			at++;
		struct followed *f = at < r->count && r->by_id[at]->id == id ? r->by_id[at] : NULL;
		if (f == NULL) {
			f = create(r, id, name, code);
			inherit(r, f);
			buf_append(&added, &f, sizeof(void *));
		}
		f->is_listed = true;
		buf_append(&all, &f, sizeof(void *));
	}
	const size_t kept = drop_unlisted(r);
	r->count = all.len / sizeof(void *);
	mem_free(r->by_id);
	r->by_id = (void *)all.data;
	r->by_name = mem_realloc(r->by_name, kept * sizeof(void *) + added.len + 1);
	if (added.len > 0)
		memcpy(r->by_name + kept, added.data, added.len);
	buf_free(&added);
	sorted_extend(r->by_name, kept, r->count, sizeof(void *), compare_names);
	for (size_t i = 0; i < r->count; i++) {
		struct followed *f = r->by_id[i];
		const bool is_steady = wire_u8(&steady) != 0;
		f->is_listed = false;
		if (f->schema == NULL || f->index != NULL)
			continue;
		f->index = r->host.add(f->schema);
		if (!is_steady)
			reader_begin_scan(r, f);
	}
}

static bool lists_kin(const struct worker_link *l, const struct followed *f)
{
	for (struct wire in = wire_of(slice_of_buf(&f->kin)); in.left > 0;) {
		if (has_id(&l->catalog, wire_u64(&in)))
			return true;
	}
	return false;
}

static void compare_shard(struct changes_reader *r, const struct worker_link *l)
{
	const uint64_t *ids = (const void *)l->catalog.data, bit = 1ull << l->shard;
	const size_t count = l->catalog.len / sizeof(*ids);
	for (size_t i = 0, at = 0; i < r->count; i++) {
		struct followed *f = r->by_id[i];
		while (at < count && ids[at] < f->id)
			at++;
		if (at < count && ids[at] == f->id) {
			f->known |= bit;
			f->noted |= bit;
			continue;
		}
		if ((f->noted & bit) && !lists_kin(l, f)) {
			f->noted &= ~bit;
			reader_begin_scan(r, f);
		} else if (f->known & bit) {
			begin_scan(r, f, whole_scope(), true);
		}
		f->known &= ~bit;
	}
}

void reader_apply_catalog(struct changes_reader *r, struct worker_link *l, struct slice record)
{
	buf_clear(&l->catalog);
	for (struct wire in = wire_of(record); in.left > 0;) {
		const uint64_t id = wire_u64(&in);
		const struct arg name = read_word(&in), code = read_word(&in);
		wire_put_u64(&l->catalog, id);
		if (l->shard != 0 && name.len > 0 && r->count > 0 && find_id(r, id) == NULL)
			expect(r, id, name, code);
	}
	r->is_at_cut = false;
	if (l->shard != 0) {
		compare_shard(r, l);
		return;
	}
	reader_replace_definitions(r, wire_of(record), (struct wire){ 0 });
	for (unsigned i = 0; i < r->shards; i++)
		compare_shard(r, &r->links[i]);
}

/* ---- new definitions alone: the result of a whole catalog, without visiting the others ---- */

static void note_if_listed(const struct worker_link *l, struct followed *f)
{
	if (l->catalog.len > 0 && bsearch(&f->id, l->catalog.data, l->catalog.len / sizeof(f->id),
					  sizeof(f->id), num_compare_u64) != NULL) {
		f->known |= 1ull << l->shard;
		f->noted |= 1ull << l->shard;
	}
}

static struct followed **insert(struct followed **all, size_t count, struct followed *f,
				int (*compare)(const void *, const void *))
{
	all = mem_realloc(all, (count + 1) * sizeof(void *));
	all[count] = f;
	sorted_extend(all, count, count + 1, sizeof(void *), compare);
	return all;
}

static void add(struct changes_reader *r, struct followed *f)
{
	r->by_id = insert(r->by_id, r->count, f, compare_ids);
	r->by_name = insert(r->by_name, r->count++, f, compare_names);
	if (f->schema != NULL)
		f->index = r->host.add(f->schema);
	reader_begin_scan(r, f);
	for (unsigned i = 0; i < r->shards; i++)
		note_if_listed(&r->links[i], f);
}

void reader_apply_added(struct changes_reader *r, struct worker_link *l, struct slice record)
{
	r->is_at_cut = false;
	for (struct wire in = wire_of(record); in.left > 0;) {
		const uint64_t id = wire_u64(&in);
		const struct arg name = read_word(&in), code = read_word(&in);
		const size_t count = l->catalog.len / sizeof(id);
		struct followed *f = find_id(r, id);
		wire_put_u64(&l->catalog, id);
		sorted_extend(l->catalog.data, count, count + 1, sizeof(id), num_compare_u64);
		if (f != NULL)
			note_if_listed(l, f);
		else if (l->shard != 0)
			expect(r, id, name, code);
		else
			add(r, create(r, id, name, code));
	}
}
