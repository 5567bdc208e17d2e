/* The life cycle and the statistics of an index. Its writes are in update.c. */
#include "index/index.h"

#include "bulkhead/search/vector/index.h"
#include "text/text.h"

static void adopt_schema(struct search_index *index, struct schema *s, uint32_t known_fields)
{
	index->schema = schema_retain(s);
	index->update = update_create(s);
	index->fields = mem_realloc(index->fields, s->field_count * sizeof(*index->fields));
	for (uint32_t i = known_fields; i < s->field_count; i++) {
		struct field_index *x = &index->fields[i];
		field_init(x, &s->fields[i]);
		if (!(s->fields[i].flags & SCHEMA_SORTABLE))
			continue;
		x->sort_ranks = mem_alloc(index->rank_capacity * sizeof(*x->sort_ranks));
		for (uint32_t doc = 0; doc < index->rank_capacity; doc++)
			x->sort_ranks[doc] = SORT_RANK_MISSING;
	}
}

struct search_index *search_index_create(struct schema *schema)
{
	struct search_index *index = mem_calloc(1, sizeof(*index));
	index->table.prefix_len = schema->prefix_count == 1 ? schema->prefixes[0].len : 0;
	index->text = text_index_create(schema);
	adopt_schema(index, schema, 0);
	return index;
}

void search_index_destroy(struct search_index *index)
{
	for (uint32_t i = 0; i < index->schema->field_count; i++)
		field_fini(&index->fields[i]);
	mem_free(index->fields);
	text_index_destroy(index->text);
	table_clear(&index->table);
	table_clear(&index->expired);
	failures_fini(&index->failures);
	update_destroy(index->update);
	schema_release(index->schema);
	mem_free(index);
}

struct schema *search_index_schema(const struct search_index *index)
{
	return index->schema;
}

void search_index_alter(struct search_index *index, struct schema *schema)
{
	struct schema *old = index->schema;
	update_destroy(index->update);
	adopt_schema(index, schema, old->field_count);
	text_index_extend(index->text, schema);
	schema_release(old);
}

void index_clear(struct search_index *index)
{
	for (uint32_t i = 0; i < index->schema->field_count; i++)
		field_clear(&index->fields[i], &index->schema->fields[i], index->table.last_id);
	text_index_destroy(index->text);
	index->text = text_index_create(index->schema);
	table_clear(&index->table);
	table_clear(&index->expired);
	index_resize_ranks(index);
}

void index_resize_ranks(struct search_index *index)
{
	if (index->rank_capacity == index->table.capacity)
		return;
	index->rank_capacity = index->table.capacity;
	for (uint32_t i = 0; i < index->schema->field_count; i++) {
		struct field_index *x = &index->fields[i];
		if (x->sort_ranks)
			x->sort_ranks = mem_realloc(x->sort_ranks,
						    index->rank_capacity * sizeof(*x->sort_ranks));
	}
}

struct search_statistics search_index_statistics(const struct search_index *index)
{
	const struct tree *omitted = &index->table.omitted;
	struct search_statistics s = {
		.documents = index->table.indexed_count,
		.failures = index->failures.count,
		.omitted = omitted->size,
		.too_large = tree_count(omitted, OMISSION_TOO_LARGE, OMISSION_TOO_LARGE),
		.quarantined = tree_count(omitted, OMISSION_QUARANTINED, OMISSION_QUARANTINED),
		.largest_bytes = table_largest_bytes(&index->table),
		.bytes = sizeof(*index) + table_bytes(&index->table) +
			 table_bytes(&index->expired) + text_index_stats(index->text).bytes,
	};
	for (uint32_t i = 0; i < index->schema->field_count; i++) {
		const struct field_index *x = &index->fields[i];
		s.bytes += sizeof(*x) + x->values.bytes + x->missing.bytes;
		if (x->tags)
			s.bytes += dictionary_bytes(x->tags);
		if (x->sort_ranks)
			s.bytes += index->rank_capacity * sizeof(*x->sort_ranks);
		if (x->vectors) {
			struct vector_stats vectors;
			vector_index_stats(x->vectors, &vectors);
			s.vector_bytes += vectors.bytes;
			s.unlinked_vectors += vectors.unlinked;
		}
	}
	s.bytes += s.vector_bytes;
	return s;
}

uint64_t search_index_document_bytes(const struct search_index *index, struct arg key)
{
	uint32_t doc = table_find(&index->table, key);
	return doc ? index->table.rows[doc].record->document.len : 0;
}

struct vector_index *search_index_vectors(const struct search_index *index, uint32_t field)
{
	return index->fields[field].vectors;
}
